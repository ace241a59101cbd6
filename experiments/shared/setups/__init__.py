"""Run definitions that several scripts use, such as a study and its learning-rate search."""
