"""Usage: train_lightning.py RATE. Saves Lightning's callback_metrics in records/RATE.json."""

from common import RATE, X, Y, save_record

import lightning
import torch


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)

    def training_step(self, batch):
        loss = torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1])
        self.log("train_loss", loss, prog_bar=True)
        return loss

    def test_step(self, batch):
        error = self.layer(batch[0]) - batch[1]
        self.log_dict({"test_loss": error.square().mean(), "test/r2": 1 - error.square().mean() / Y.var()})

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), RATE)


data = torch.utils.data.DataLoader(list(zip(X, Y)), batch_size=8)
model = Model()
trainer = lightning.Trainer(max_epochs=3, logger=False, enable_checkpointing=False)
trainer.fit(model, data)
trainer.test(model, data)
save_record({name: value.item() for name, value in trainer.callback_metrics.items()})
