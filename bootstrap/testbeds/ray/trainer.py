"""For test/e2e/ray.test.ts: Ray Train with one worker on each node."""

import os
from pathlib import Path

from ray import train
from ray.train.v2.api.data_parallel_trainer import DataParallelTrainer


def loop() -> None:
    train.report({"loss": 1})
    Path(f"trained-{os.environ['POPULI_RANK']}").touch()


DataParallelTrainer(
    loop,
    scaling_config=train.ScalingConfig(num_workers=2),
    run_config=train.RunConfig(storage_path=os.path.abspath("runs")),
).fit()
