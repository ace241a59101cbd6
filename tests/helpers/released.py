"""The folder of what released versions stored, and a command that some of them ran."""

from pathlib import Path

RELEASED = Path(__file__).parents[1] / "released"
LINE = (
    "--graph ring --workers 4 --model logistic --train-images 128 --test-images 32 --batch 8 --lr 0.1 --epochs 5 "
    "--checkpoint-every 3 --seeds 0 --threads 1 --quiet"
)
