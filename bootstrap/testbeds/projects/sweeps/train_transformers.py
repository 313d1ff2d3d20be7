"""Usage: train_transformers.py RATE. Saves the last metrics of trainer_state.json in records/RATE.json."""

import json
import tempfile

from common import RATE, X, Y, save_record

import torch
from transformers import Trainer, TrainingArguments


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)

    def forward(self, x, labels):
        logits = self.layer(x)
        return {"loss": torch.nn.functional.mse_loss(logits, labels), "logits": logits}


def compute_metrics(result):
    return {"r2": float(1 - ((result.predictions - result.label_ids) ** 2).mean() / result.label_ids.var())}


data = [{"x": x, "labels": y} for x, y in zip(X, Y)]
with tempfile.TemporaryDirectory() as folder:
    arguments = TrainingArguments(
        folder,
        learning_rate=RATE,
        optim="sgd",
        max_grad_norm=0,
        logging_steps=4,
        eval_strategy="epoch",
        save_strategy="no",
        use_cpu=True,
    )
    trainer = Trainer(Model(), arguments, train_dataset=data, eval_dataset=data, compute_metrics=compute_metrics)
    trainer.train()
    trainer.save_state()
    with open(f"{folder}/trainer_state.json") as file:
        save_record({name: value for row in json.load(file)["log_history"] for name, value in row.items()})
