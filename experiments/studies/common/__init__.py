"""Run definitions, tables and rules that several of our own studies and learning rate searches share."""
