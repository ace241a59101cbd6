"""This project's own studies, which go beyond the paper. ``registry.toml`` lists the question of each.

The paper's scripts, tables, figures and checker work without this folder.
"""
