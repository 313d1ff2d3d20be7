"""Usage: train.py plain|with_lightning|with_transformers. Prints each of ten steps once.

After step 5 it waits for SIGTERM, so that no test depends on speed. Each framework saves as
docs/reference/checkpoints.md says, and its loader has two workers.
"""

import os
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

import torch

STEPS = 10
torch.manual_seed(0)
ROWS = [{"x": x, "labels": x.sum(0, keepdim=True)} for x in torch.randn(100, 4)]


def report(step: int, is_stopping: Callable[[], bool]) -> None:
    print("step", step, flush=True)
    while step == 5 and not is_stopping():
        time.sleep(0.05)


def load() -> torch.utils.data.DataLoader[Any]:
    return torch.utils.data.DataLoader(ROWS, batch_size=2, num_workers=2)


def plain() -> None:
    signals: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    layer = torch.nn.Linear(4, 1)
    optimizer = torch.optim.SGD(layer.parameters(), 0.1)
    done = 0
    if os.path.exists("ck/last.pt"):
        done, weights = torch.load("ck/last.pt")
        layer.load_state_dict(weights)
    for step, batch in zip(range(done + 1, STEPS + 1), load(), strict=False):
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(layer(batch["x"]), batch["labels"]).backward()
        optimizer.step()
        report(step, lambda: bool(signals))
        if signals:
            print("saving", flush=True)
            time.sleep(0.5)
            os.makedirs("ck", exist_ok=True)
            torch.save((step, layer.state_dict()), "ck/last.pt")
            return


def with_lightning() -> None:
    import lightning
    from lightning.pytorch.callbacks import ModelCheckpoint

    class Model(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.layer = torch.nn.Linear(4, 1)

        def training_step(self, batch: dict[str, torch.Tensor]) -> torch.Tensor:
            report(self.global_step + 1, lambda: self.trainer.received_sigterm)
            return torch.nn.functional.mse_loss(self.layer(batch["x"]), batch["labels"])

        def configure_optimizers(self) -> torch.optim.Optimizer:
            return torch.optim.SGD(self.parameters(), 0.1)

    saver = ModelCheckpoint("ck", save_last=True, save_on_exception=True)
    trainer = lightning.Trainer(
        max_steps=STEPS, callbacks=[saver], logger=False, enable_progress_bar=False
    )
    trainer.fit(Model(), load(), ckpt_path="last")


def with_transformers() -> None:
    from transformers import Trainer, TrainerCallback, TrainingArguments
    from transformers.trainer_utils import get_last_checkpoint

    class Model(torch.nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.layer = torch.nn.Linear(4, 1)

        def forward(self, x: torch.Tensor, labels: torch.Tensor) -> dict[str, torch.Tensor]:
            return {"loss": torch.nn.functional.mse_loss(self.layer(x), labels)}

    class Reporter(TrainerCallback):
        def on_optimizer_step(self, args: Any, state: Any, control: Any, **_: Any) -> None:
            callbacks = trainer.callback_handler.callbacks
            manager = next(one.jit_manager for one in callbacks if hasattr(one, "jit_manager"))
            report(state.global_step + 1, lambda: manager.is_checkpoint_requested)

    arguments = TrainingArguments(
        "ck", enable_jit_checkpoint=True, max_steps=STEPS, dataloader_num_workers=2, use_cpu=True
    )
    trainer = Trainer(Model(), arguments, train_dataset=ROWS, callbacks=[Reporter()])
    trainer.train(resume_from_checkpoint=get_last_checkpoint("ck"))


globals()[sys.argv[1]]()
