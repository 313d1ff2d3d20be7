"""Prints the same with each pool of `pools.py`."""

import sys

import torch
from pools import Pool

torch.manual_seed(0)
model = torch.nn.Linear(2, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)
weights = model.state_dict()
model(torch.ones(2)).backward()


def backward():
    model(torch.rand(2)).backward()


def step():
    optimizer.step()
    return weights["weight"].tolist()


with Pool(1, python=sys.executable) as pool:
    print([pool.submit(one).result() for one in (backward, step) * 3])
