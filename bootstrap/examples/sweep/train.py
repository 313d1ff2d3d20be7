"""Trains one member of the sweep. Without a mesh: python3 train.py 0.01"""

import os
import signal
import sys
import time
from pathlib import Path
from threading import Event

import torch
from torch import Tensor, nn
from torch.nn.functional import cross_entropy

STEPS = 1000
BATCH_SIZE = 64
SAVE_INTERVAL_SECONDS = 60


def draw_spirals(count: int, generator: torch.Generator, device: str) -> tuple[Tensor, Tensor]:
    """Returns noisy points on two spirals, and the spiral to which each belongs."""
    labels = torch.randint(2, (count,), generator=generator)
    radius = 3 * torch.rand(count, generator=generator)
    angle = 3 * radius + torch.pi * labels + 0.5 * torch.randn(count, generator=generator)
    points = torch.stack([radius * angle.cos(), radius * angle.sin()], dim=1)
    return points.to(device), labels.to(device)


def save_atomically(state: dict[str, object], path: Path) -> None:
    path.parent.mkdir(exist_ok=True)
    temporary = path.with_suffix(".tmp")
    with temporary.open("wb") as file:
        torch.save(state, file)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)


def train(model: nn.Module, learning_rate: float, device: str) -> None:
    optimizer = torch.optim.SGD(model.parameters(), learning_rate, momentum=0.9)
    generator = torch.Generator().manual_seed(1)
    step = 0

    checkpoint = Path(f"checkpoints/lr-{learning_rate}.pt")
    if checkpoint.exists():
        state = torch.load(checkpoint, map_location="cpu", weights_only=True)
        model.load_state_dict(state["model"])
        optimizer.load_state_dict(state["optimizer"])
        generator.set_state(state["generator"])
        step = state["step"]
        print(f"resuming after step {step}", flush=True)

    def save() -> None:
        state = {
            "model": model.state_dict(),
            "optimizer": optimizer.state_dict(),
            "generator": generator.get_state(),
            "step": step,
        }
        save_atomically(state, checkpoint)

    # The handler does not save, because the signal can arrive while the weights are half updated.
    interrupted = Event()
    signal.signal(signal.SIGTERM, lambda *_: interrupted.set())
    saved_at = time.monotonic()

    while step < STEPS and not interrupted.is_set():
        if time.monotonic() - saved_at >= SAVE_INTERVAL_SECONDS:
            save()
            saved_at = time.monotonic()
        points, labels = draw_spirals(BATCH_SIZE, generator, device)
        loss = cross_entropy(model(points), labels)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        step += 1
        if step % 200 == 0:
            print(f"step {step}: loss {loss.item():.4f}", flush=True)

    save()
    if step < STEPS:
        sys.exit(f"interrupted, and saved step {step}")


def evaluate(model: nn.Module, device: str) -> None:
    points, labels = draw_spirals(2000, torch.Generator().manual_seed(2), device)
    with torch.no_grad():
        logits = model.eval()(points)
    accuracy = (logits.argmax(dim=1) == labels).float().mean()
    print(f"val_loss {cross_entropy(logits, labels):.6f} val_acc {accuracy:.4f}")


def main() -> None:
    learning_rate = float(sys.argv[1])
    device = "cuda" if torch.cuda.is_available() else "cpu"
    print(f"learning rate {learning_rate} on {device}", flush=True)

    torch.manual_seed(0)
    layers = [nn.Linear(2, 64), nn.ReLU(), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 2)]
    model = nn.Sequential(*layers).to(device)
    train(model, learning_rate, device)
    evaluate(model, device)


if __name__ == "__main__":
    main()
