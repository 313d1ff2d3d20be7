"""A small training on the rows in a folder. It prints a hash of its weights. SIGTERM saves."""

import argparse
import json
import os
import signal
import sys
import time
from pathlib import Path

import torch
from common import digest, open_device

STEPS, BATCH = 300, 32

parser = argparse.ArgumentParser()
parser.add_argument("data", type=Path)
parser.add_argument("out", type=Path)
parser.add_argument("--seed", type=int, default=0)
parser.add_argument("--workers", type=int, default=0)
parser.add_argument(
    "--wait-at",
    type=int,
    help="waits for SIGTERM after this step, so that nothing depends on speed",
)
options = parser.parse_args()

signals: list[int] = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
source = options.data / "rows.json"
print("facts", json.dumps({"folder": os.getcwd(), "inode": source.stat().st_ino}), file=sys.stderr)

device = open_device()
torch.manual_seed(options.seed)
model = torch.nn.Sequential(torch.nn.Linear(8, 256), torch.nn.ReLU(), torch.nn.Linear(256, 1)).to(
    device
)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
checkpoint = options.out / "last.pt"
options.out.mkdir(parents=True, exist_ok=True)
done = 0
if checkpoint.exists():
    done, weights = torch.load(checkpoint)
    model.load_state_dict(weights)
print(f"begins after step {done}", file=sys.stderr, flush=True)

rows = torch.tensor(json.loads(source.read_text()))
loader = torch.utils.data.DataLoader(
    torch.utils.data.TensorDataset(rows[:, :8], rows[:, 8:]),
    batch_size=BATCH,
    sampler=[at % len(rows) for at in range(done * BATCH, STEPS * BATCH)],
    num_workers=options.workers,
    multiprocessing_context="fork" if options.workers else None,
    pin_memory=device == "cuda",
)
for step, (inputs, targets) in enumerate(loader, done + 1):
    optimizer.zero_grad()
    torch.nn.functional.mse_loss(model(inputs.to(device)), targets.to(device)).backward()
    optimizer.step()
    if step == options.wait_at:
        print("waiting", file=sys.stderr, flush=True)
        while not signals:
            time.sleep(0.05)
    if signals:
        torch.save((step, model.state_dict()), checkpoint)
        sys.exit()

result = f"{digest(model.parameters())} on {next(model.parameters()).device.type}"
(options.out / "weights.txt").write_text(result)
print(result)
