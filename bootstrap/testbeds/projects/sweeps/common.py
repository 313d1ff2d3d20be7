"""A linear regression for test/projects/sweeps.test.ts. The best rate, 0.1, fails unless FIXED is set."""

import json
import math
import os
import sys

RATE = float(sys.argv[1])
if RATE == 0.1 and "FIXED" not in os.environ:
    sys.exit("out of memory")

import torch

torch.manual_seed(0)
X = torch.randn(32, 4)
Y = X.sum(1, keepdim=True)


def save_record(metrics):
    os.makedirs("records", exist_ok=True)
    with open(f"records/{sys.argv[1]}.json", "w") as file:
        json.dump({name: value for name, value in metrics.items() if math.isfinite(value)}, file)
