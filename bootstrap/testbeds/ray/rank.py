"""Ray sends only the name of this function, so each machine needs the module."""

import os


def rank() -> str:
    return f"{os.environ['POPULI_RANK']}/{os.environ['POPULI_MACHINES']}"
