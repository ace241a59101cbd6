"""Learning-rate searches. Their choices are stored in ``experiments/shared/rates.csv``."""
