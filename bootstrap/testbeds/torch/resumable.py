"""A training that saves only on SIGTERM. Prints a hash of its final weights.

The arguments are the steps at which it waits for that signal, so that no test depends on speed.
"""

import hashlib
import signal
import sys
import time
from pathlib import Path

signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})

import torch  # noqa: E402 (its threads must inherit the signal mask)

CHECKPOINT = Path("ck/last.pt")

torch.set_num_threads(1)
torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.Dropout(0.1), torch.nn.Linear(32, 1))
optimizer = torch.optim.Adam(model.parameters())
done = 0
if CHECKPOINT.exists():
    done, weights, moments, random = torch.load(CHECKPOINT)
    model.load_state_dict(weights)
    optimizer.load_state_dict(moments)
    torch.set_rng_state(random)
print(f"begins after {done}", flush=True)

for step in range(done + 1, 41):
    batch = torch.randn(16, 8)
    optimizer.zero_grad()
    (model(batch) - batch.sum(1, keepdim=True)).square().mean().backward()
    optimizer.step()
    if str(step) in sys.argv[1:]:
        print(f"reached {step}", flush=True)
        signal.sigwait({signal.SIGTERM})
        # A large model needs longer to save than the node's own grace period.
        time.sleep(5)
        CHECKPOINT.parent.mkdir(exist_ok=True)
        state = (step, model.state_dict(), optimizer.state_dict(), torch.get_rng_state())
        torch.save(state, CHECKPOINT)
        sys.exit()

values = repr([one.tolist() for one in model.parameters()])
print("weights", hashlib.sha256(values.encode()).hexdigest())
