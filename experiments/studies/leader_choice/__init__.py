"""Studies of other rules for choosing the leaders."""
