"""What a study is, which studies exist, and how their recorded runs are found. Nothing here trains or prints."""
