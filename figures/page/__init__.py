"""The page with all tables and figures, which ``python -m figures.all --page`` writes."""
