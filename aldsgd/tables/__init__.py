"""Tables of results: their cells, the names that readers see, and their layouts as Markdown, LaTeX and CSV."""
