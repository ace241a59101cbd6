"""Decides which stored runs were made by the user's code, or by an edit of this project, as it is now."""
