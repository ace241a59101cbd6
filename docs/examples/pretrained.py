"""Fine-tune a pretrained language model on ``mine.txt``, and save the averaged model in ``tuned``.

    torchrun --standalone --nproc_per_node 2 docs/examples/pretrained.py

DiLoCo's outer step moves the model up to seven times as far as the workers did, so start with a tenth of the learning
rate that you would use on one worker. Only trained parameters are sent: freeze the backbone, or apply ``peft`` before
you create the optimizers. ``from_pretrained`` returns a model in evaluation mode and in its saved precision.
"""

import os

import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

from aldsgd import DecentralizedOptimizer, DiLoCo

rank, n, name = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"]), "distilbert/distilgpt2"
tokens = AutoTokenizer.from_pretrained(name)(open("mine.txt").read(), return_tensors="pt").input_ids[0]
windows = tokens.unfold(0, 64, 64)
own = windows[rank : len(windows) // n * n : n]  # the same number of windows in every process
model = AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32).train()
optimizer = DecentralizedOptimizer(torch.optim.AdamW(model.parameters(), lr=5e-6), model, DiLoCo(n, tau=20))
for _ in range(3):
    for batch in own[torch.randperm(len(own))].split(4):
        optimizer.zero_grad()
        model(input_ids=batch, labels=batch).loss.backward()
        optimizer.step()
with optimizer.averaged() as averaged:
    if rank == 0:
        averaged.save_pretrained("tuned")
