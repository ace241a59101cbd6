"""Train a small GPT-2 on this file with Hugging Face's ``Trainer``. On GPUs, leave out ``use_cpu``.

    torchrun --standalone --nproc_per_node 4 docs/examples/with_hugging_face.py

For a subclass of ``Trainer``, inherit from both: ``class Mine(GossipTrainer, Seq2SeqTrainer)``.
"""

import torch
from transformers import GPT2Config, GPT2LMHeadModel, TrainingArguments

from aldsgd import ALDSGD, DPSGD, graphs
from aldsgd.own_loop.frameworks.hugging_face import GossipTrainer

text = torch.tensor(list(open(__file__, "rb").read()))
windows = [{"input_ids": part, "labels": part} for part in text.unfold(0, 32, 4)]
model = GPT2LMHeadModel(GPT2Config(vocab_size=256, n_positions=32, n_embd=32, n_layer=2, n_head=2))
arguments = TrainingArguments("runs", learning_rate=0.003, use_cpu=True)
method = ALDSGD(DPSGD(graphs.ring(4)))
GossipTrainer(model, arguments, train_dataset=windows, algorithm=method).train()
