"""Commands that compare or pack recorded runs, plan a setup, or test and benchmark the code."""
