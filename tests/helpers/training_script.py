"""A training script as it is written for GPUs, for the tests of the probe. Its two workers average after each step."""

import argparse
import os

import torch
import torch.distributed as dist
import torchvision
from torch.nn.parallel import DistributedDataParallel
from torch.nn.parallel.scatter_gather import scatter
from torch.utils.data import DataLoader, TensorDataset

parser = argparse.ArgumentParser()
parser.add_argument("--learning-rate", type=float, default=0.1)
options = parser.parse_args()
augment = torchvision.transforms.RandomHorizontalFlip()


def setup(rank, workers, model):
    assert torch.cuda.is_available()
    gpu = int(os.environ["LOCAL_RANK"]) % torch.cuda.device_count()
    torch.cuda.set_device(gpu)
    torch.cuda.manual_seed_all(rank)
    torch.set_default_device("cuda")
    address = f"tcp://{os.environ['MASTER_ADDR']}:{os.environ['MASTER_PORT']}"
    dist.init_process_group("nccl", address, rank=rank, world_size=workers, device_id=torch.device(gpu))
    dist.barrier(device_ids=[gpu])
    print(torch.cuda.get_device_name(gpu), torch.cuda.max_memory_allocated())

    model.bias.register_hook(lambda gradient: gradient.to("cuda") + torch.zeros(1, device=gpu))
    network = torch.compile(DistributedDataParallel(model.to(gpu), device_ids=[gpu], output_device=gpu))
    optimizers = [
        torch.optim.SGD([model.weight], options.learning_rate, momentum=0.9, weight_decay=0.1),
        torch.optim.AdamW([model.bias], options.learning_rate),
    ]
    scheduler, scaler = torch.optim.lr_scheduler.StepLR(optimizers[0], 2), torch.amp.GradScaler("cuda")
    samples = TensorDataset(torch.randn(8, model.in_features), torch.randint(model.out_features, (8,)))
    loader, share = DataLoader(samples, batch_size=4, shuffle=True, pin_memory=True), torch.cuda.FloatTensor([0.25])

    def train_step(model, step):
        start, end = (torch.cuda.Event(enable_timing=True) for _ in range(2))
        start.record()
        ((inputs, targets),) = scatter(next(iter(loader)), [gpu])
        with torch.cuda.device(gpu), torch.autocast("cuda"), torch.random.fork_rng():
            loss = torch.nn.functional.cross_entropy(network(inputs), targets.cuda(non_blocking=True))
        scaler.scale(loss).backward()
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        for optimizer in optimizers:
            scaler.step(optimizer)
            optimizer.zero_grad()
        scaler.update()
        scheduler.step()
        for parameter in model.parameters():  # without no_grad, as if this were part of an optimizer
            received = torch.empty_like(parameter)
            operations = [dist.P2POp(dist.isend, parameter, 1 - rank), dist.P2POp(dist.irecv, received, 1 - rank)]
            for request in dist.batch_isend_irecv(operations):
                request.wait()
            parameter.lerp_(received, share)
        end.record()
        torch.cuda.synchronize()
        assert loss.device == torch.device("cuda", gpu) and start.elapsed_time(end) >= 0

    return train_step
