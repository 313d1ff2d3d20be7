"""Pauses member 2 of the example sweep after step 400, until it gets a signal.

With this folder in PYTHONPATH, a test can interrupt the unchanged script at a known step.
"""

import builtins
import os
import signal
from typing import Any

original_print = print


def print_and_pause(*values: object, **options: Any) -> None:
    original_print(*values, **options)
    if values and str(values[0]).startswith("step 400:"):
        signal.pause()


if os.environ.get("POPULI_ARRAY_INDEX") == "2":
    builtins.print = print_and_pause
