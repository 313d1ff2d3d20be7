"""Usage: train_keras.py RATE. Saves the last metrics of Keras's History in records/RATE.json."""

import os

from common import RATE, X, Y, save_record

os.environ["KERAS_BACKEND"] = "torch"
import keras

keras.utils.set_random_seed(0)
model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(1)])
model.compile(keras.optimizers.SGD(RATE), "mse", metrics=["mae", keras.metrics.R2Score()])
history = model.fit(X, Y, batch_size=8, epochs=3, validation_data=(X, Y)).history
save_record({name: values[-1] for name, values in history.items()})
