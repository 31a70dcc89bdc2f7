"""Trains a small network with DistributedDataParallel over Gloo: train.py EPOCHS GATE.

Each epoch makes a new process group, so that new connections are made after a resume too.
The training ends early when the file GATE exists.
"""
import hashlib
import os
import sys

import torch
import torch.distributed as dist
from torch import nn

dist.init_process_group("gloo")
rank = dist.get_rank()
torch.manual_seed(1 + rank)
net = nn.parallel.DistributedDataParallel(nn.Sequential(nn.Linear(32, 512), nn.Tanh(), nn.Linear(512, 256), nn.Tanh(),
                                                        nn.Dropout(0.1), nn.Linear(256, 1)))
adam = torch.optim.Adam(net.parameters())
for epoch in range(1, int(sys.argv[1]) + 1):
    for step in range(10):
        inputs = torch.randn(64, 32)
        adam.zero_grad()
        loss = nn.functional.mse_loss(net(inputs), inputs.sin().sum(1, keepdim=True))
        loss.backward()
        adam.step()
    group = dist.new_group()
    total = loss.detach()
    dist.all_reduce(total, group=group)
    dist.destroy_process_group(group)
    if rank == 0:
        with open("losses", "a") as losses:
            print(epoch, repr(total.item()), file=losses)
    ends = torch.tensor([int(os.path.exists(sys.argv[2]))])
    dist.broadcast(ends, 0)
    if ends.item():
        break
if rank == 0:
    print("weights", hashlib.sha256(b"".join(p.detach().numpy().tobytes() for p in net.parameters())).hexdigest())
dist.destroy_process_group()
