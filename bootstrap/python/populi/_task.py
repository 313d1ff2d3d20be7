"""Commands that run in the background, as with `populi submit`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from ._node import EVENT, NODE_AWAY, Env, Error, Json, Node, Option, Value, parse, prepare, say

# With a timeout of 0, a socket would not even wait for the answer about a task that has ended.
_WAIT_SECONDS_MIN = 0.1


@dataclass(frozen=True)
class Status:
    state: str
    """As in `populi tasks`. A task ends as `completed`, `failed` or `cancelled`."""
    node: str | None
    exit_code: int | None
    signal: str | None
    error: str | None
    """Why the task could not run, or was ended."""
    files: str | None
    """`home` if the files that it made were downloaded; else `waiting` or `kept`."""


def status_of(task: Json) -> Status:
    files = task.get("folder", {}).get("home", {}).get("state")
    node, exit_code, signal, error = map(task.get, ("node", "exitCode", "signal", "error"))
    return Status(task["state"], node, exit_code, signal, error, files)


class Task:
    """A task of `submit`. It goes on when this program ends."""

    def __init__(self, node: Node, task_id: str) -> None:
        self._node = node
        self.id = task_id

    def __repr__(self) -> str:
        return f"<populi.Task {self.id}>"

    def status(self) -> Status:
        return status_of(self._node.call(f"GET /v1/tasks/{self.id}"))

    def wait(self, timeout: float | None = None) -> Status:
        """Waits for the end of the task and for its files. A task that fails raises nothing."""
        deadline = None if timeout is None else time.monotonic() + timeout

        def is_late() -> bool:
            return deadline is not None and time.monotonic() >= deadline

        def ask() -> Json:
            seconds = deadline and max(deadline - time.monotonic(), _WAIT_SECONDS_MIN)
            with closing(self._node.open(f"POST /v1/tasks/{self.id}/wait", None, seconds)) as call:
                return call.event()

        try:
            return status_of(self._node.across_restart(ask, is_late))
        except (TimeoutError, Error) as error:
            if isinstance(error, Error) and not (is_late() and error.code in NODE_AWAY):
                raise
            raise TimeoutError(f"task {self.id} has not ended within {timeout} s") from None

    def logs(self) -> str:
        """Standard output and standard error so far, as far as the node keeps them."""
        output = bytearray()
        request = {"follow": False, "tail": None}
        with closing(self._node.open(f"POST /v1/tasks/{self.id}/logs", request)) as call:
            for kind, payload in call.frames():
                if kind == EVENT:
                    output += b"[populi: %d bytes are missing]\n" % parse(payload)["bytes"]
                else:
                    output += payload
        return output.decode(errors="replace")

    def cancel(self) -> Status:
        """Ends the task, and returns when its processes are gone."""
        try:
            return status_of(self._node.call(f"POST /v1/tasks/{self.id}/cancel"))
        except Error as error:
            if error.code != "task.ended":
                raise
        return self.status()


def task(task_id: str | int, *, profile: str | None = None, data_dir: Value | None = None) -> Task:
    """The task with this id, such as one that an earlier program has submitted."""
    if not str(task_id).isdecimal():
        raise ValueError(f"{task_id!r} is not the id of a task; `populi tasks` lists them")
    node, _ = prepare(["true"], {}, {"profile": profile, "data_dir": data_dir, "project": False})
    found = Task(node, str(task_id))
    found.status()
    return found


def submit(
    argv: Sequence[Value],
    *more: object,
    gpus: int | None = None,
    min_vram: str | None = None,
    on: str | None = None,
    files: bool | None = None,
    env: Env | None = None,
    **options: Option | Task | Sequence[Task],
) -> Task:
    """Runs a command in the background. Every option of `populi submit` is a keyword."""
    if callable(argv):
        raise TypeError("submit runs a program; for a function, use populi.Executor().submit")
    if isinstance(argv, str) or more:
        raise TypeError('submit takes a program and its arguments, such as ["python3", "train.py"]')
    options.update(gpus=gpus, min_vram=min_vram, on=on, files=files)
    plain = {name: _with_ids(value) for name, value in options.items()}
    node, request = prepare([str(word) for word in argv], env or {}, plain)
    made = node.call("POST /v1/tasks", request)
    for warning in made.get("folder", {}).get("sent", {}).get("warnings", []):
        say(f"warning: {warning}")
    return Task(node, made["taskId"])


def _with_ids(value: Any) -> Any:
    if isinstance(value, list | tuple | set):
        return [_with_ids(one) for one in value]
    return value.id if isinstance(value, Task) else value
