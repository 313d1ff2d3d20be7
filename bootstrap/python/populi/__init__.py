"""Runs Python functions and commands on the machines of a Populi Mesh."""

from ._executor import Executor
from ._node import Error
from ._pool import BrokenPool, Future
from ._process import RemoteError
from ._process_task import WorkerLost
from ._task import Status, Task, submit, task

__all__ = [
    "BrokenPool",
    "Error",
    "Executor",
    "Future",
    "RemoteError",
    "Status",
    "Task",
    "WorkerLost",
    "submit",
    "task",
]

# Tracebacks then show the names under which a program can catch them.
for _kind in (BrokenPool, Error, RemoteError, WorkerLost):
    _kind.__module__ = __name__
