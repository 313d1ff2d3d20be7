"""The task in which a process runs: its start, its events and output, and its end."""

from __future__ import annotations

import codecs
import contextlib
import json
import re
import threading
import time
from collections.abc import Callable
from concurrent.futures.process import BrokenProcessPool

from . import _worker
from ._node import (
    EVENT,
    NODE_AWAY,
    RETRY_SECONDS,
    STDERR,
    STDOUT,
    Answer,
    Error,
    Json,
    Node,
    parse,
    write,
)
from ._start import MARKER, VERSION
from ._task import status_of

# How long the error of a lost process waits for its cause, such as the signal that ended it.
_CAUSE_SECONDS_MAX = 5
# How long a cancel is waited for: a call has 30 s after SIGINT. The node goes on afterwards.
_CANCEL_SECONDS_MAX = 40
_GREETING = re.compile(rf"{MARKER} (port|version) (\S+)\n".encode())
# Output before the greeting that is held back, because the greeting may begin in it.
_GREETING_BYTES_MAX = 64

# A task with these reasons was ended by the mesh, and not by its call or by a user.
_INTERRUPTED = (
    "worker_lost",
    "lease_revoked",
    "submitter_restarted",
    "local_execution_ended",
    "machine_slept",
)


class WorkerLost(Error, BrokenProcessPool):
    """The process of a call has ended, or is out of reach. The call may have run in part."""


class ProcessTask:
    """A thread of its own reads the events, and calls `changed` and `disconnect`."""

    def __init__(
        self,
        node: Node,
        request: Json,
        start: Json,
        changed: Callable[[], None],
        disconnect: Callable[[], None],
    ) -> None:
        self._node = node
        self._request = request
        self._start = start
        self._changed = changed
        self._disconnect = disconnect
        self._run: Answer | None = None
        self._failure: Error | None = None
        self._held = b""
        self._output_bytes = 0
        self._has_run = False
        self._has_lost_node = False
        self._is_polled = False
        self._is_released = False
        self.id: str | None = None
        self.machine = "its machine"
        self.port: int | None = None
        self.waits: str | None = None
        """Why the task has no machine yet."""
        self.has_waited = False
        self.is_placed = False
        self.away_since: float | None = None
        self.was_away = False
        self.result: Json | None = None
        self.ended = threading.Event()
        # The process sets these.
        self.was_connected = False
        self.is_cancelled = False
        self.is_closed = False

    def submit(self) -> None:
        self._run = self._node.across_restart(
            lambda: self._node.open("POST /v1/run", self._request), self.is_over
        )
        threading.Thread(target=self._follow, args=[self._run], daemon=True).start()

    def is_over(self) -> bool:
        return self.is_cancelled or self.is_closed

    def _follow(self, run: Answer) -> None:
        text = {kind: codecs.getincrementaldecoder("utf-8")("replace") for kind in (STDOUT, STDERR)}

        def read(answer: Answer) -> None:
            with contextlib.closing(answer):
                for kind, payload in answer.frames():
                    if kind == EVENT:
                        self._on_event(parse(payload))
                        continue
                    self._output_bytes += len(payload)
                    output = self._greet(payload) if kind == STDOUT and not self.port else payload
                    write(kind, text[kind].decode(output))

        try:
            try:
                read(run)
            except Error as error:
                self._has_lost_node = error.code in NODE_AWAY
                if not self._has_lost_node or self.id is None:
                    raise
            self._has_lost_node |= self.result is None
            while self.result is None and self.id is not None and not self._is_released:
                self._node.across_restart(lambda: self._poll(read), self.is_over)
        except Error as error:
            self._failure = self._failure or error
        finally:
            write(STDOUT, text[STDOUT].decode(self._held, True))
            self.ended.set()
            self._disconnect()
            self._changed()

    def _poll(self, read: Callable[[Answer], None]) -> None:
        """A task with a folder outlives a restart of the node, but its events do not."""
        self._is_polled = True
        route = f"/v1/tasks/{self.id}"
        task = self._node.call(f"GET {route}")
        if task["outputBytes"] > self._output_bytes:
            rest = {"follow": False, "tail": {"from": self._output_bytes}}
            read(self._node.open(f"POST {route}/logs", rest))
        if "endedUnixMs" in task:
            with contextlib.closing(self._node.open(f"POST {route}/wait")) as waiting:
                self.result = waiting.event()
            return
        self._has_lost_node = task["attached"] or not self.was_connected
        if self._has_lost_node:
            with contextlib.suppress(Error, TimeoutError):
                self._node.call(f"POST {route}/cancel", None, _CAUSE_SECONDS_MAX)
        self._note_away("awaySinceUnixMs" in task)
        time.sleep(RETRY_SECONDS)

    def _note_away(self, is_away: bool) -> None:
        self.away_since = (self.away_since or time.monotonic()) if is_away else None
        if is_away:
            self.was_away = True
            self._disconnect()

    @property
    def was_interrupted(self) -> bool:
        """Whether the loss or restart of a node has ended the process, and nothing of it runs."""
        if not self.has_ended or self.is_cancelled:
            return False
        if self.result is None:
            return self._has_lost_node and self.id is None
        if self.result.get("mayBeRunning"):
            return False
        # A process that loses its connection between two calls exits.
        has_left = self._is_polled and self.result.get("exitCode") == 0
        return has_left or self._has_lost_node or self.result.get("reason") in _INTERRUPTED

    @property
    def has_never_run(self) -> bool:
        """Whether the task has failed for lack of a machine."""
        end = self.result or {}
        return (
            end.get("state") == "failed"
            and not self._has_run
            and end.get("reason") != "cannot_start"
        )

    @property
    def is_starting(self) -> bool:
        return self.port is None and not self.has_ended

    def explain(self) -> str | None:
        """Why the task does not run yet."""
        with contextlib.suppress(Error, TimeoutError):
            if self.id is not None and not self.is_placed:
                route = f"GET /v1/tasks/{self.id}/explanation"
                return f"task {self.id} {self._node.call(route, None, _CAUSE_SECONDS_MAX)['now']}"
        return None

    def _on_event(self, event: Json) -> None:
        if event["type"] == "result":
            self.result = event["task"]
            self._has_lost_node = event.get("isNodeStopping", False)
        if event["type"] == "missing":
            self._output_bytes += event["bytes"]
        if event["type"] != "state":
            return
        if self.id is None:
            self.id = event["taskId"]
            threading.Thread(target=self._send_start, daemon=True).start()
        self.machine = event.get("node") or self.machine
        is_waiting = event["state"] in ("queued", "placing") and event.get("detail")
        self.waits = f"task {self.id} waits: {event['detail']}" if is_waiting else None
        self.has_waited |= bool(is_waiting)
        self.is_placed = event["state"] in ("offered", "running")
        self._has_run |= event["state"] == "running"
        self._note_away(event.get("reason") == "worker_away")
        if event["state"] == "fallback":
            self._disconnect()
        self._changed()

    def _send_start(self) -> None:
        start = json.dumps(self._start).encode()
        # If the node refuses the input, the task has ended, and its result says why.
        with contextlib.suppress(Error):
            self._node.call(f"POST /v1/tasks/{self.id}/input", start)

    def _greet(self, output: bytes) -> bytes:
        """Takes the first line of the process out of what its launcher may print."""
        output, self._held = self._held + output, b""
        found = _GREETING.search(output)
        if found is None:
            cut = max(output.rfind(b"\n") + 1, len(output) - _GREETING_BYTES_MAX)
            self._held = output[cut:]
            return output[:cut]
        if found[1] == b"port":
            self.port = int(found[2])
            self._changed()
        else:
            self._failure = Error(
                f"{self.machine} runs Python {found[2].decode()}, and this program runs "
                f"{VERSION}; install python{VERSION} there, or name it with Executor(python=...)"
            )
        return output[: found.start()] + output[found.end() :]

    @property
    def has_ended(self) -> bool:
        return self.ended.is_set()

    def await_end(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while not (self.is_cancelled or self.has_ended) and time.monotonic() < deadline:
            self.ended.wait(RETRY_SECONDS)

    def loss(self, what: str) -> Error:
        if not self.is_cancelled:
            self.ended.wait(_CAUSE_SECONDS_MAX)
        if self._failure is not None and self.port is None:
            return self._failure
        cause = str(self._failure or "the connection to it broke")
        if self.result is not None:
            end = status_of(self.result)
            # The rest says why the node does not repeat the task, which holds for every process.
            error = (end.error or "").partition("; it had read input")[0]
            cause = error or end.signal or f"exit code {end.exit_code}"
            if end.state == "cancelled":
                cause = "its task was cancelled"
            elif end.node is None:
                hint = f"`populi explain {self.id}` says what has to change"
                return Error(f"{cause}\n{hint}", "task.failed")
        return WorkerLost(
            f"the Python process on {self.machine} {what} ({cause}); "
            f"`populi task {self.id}` shows more"
        )

    def let_exit(self) -> None:
        """The download of the files that the calls have made takes as long as it needs."""
        with contextlib.suppress(Error):
            while not self.ended.wait(_worker.EXIT_SECONDS_MAX + _CAUSE_SECONDS_MAX):
                if "moved" not in self._node.call(f"GET /v1/tasks/{self.id}").get("folder", {}):
                    return

    def end(self) -> None:
        if self.id is not None and not self.has_ended:
            # With SIGINT, a running call can save its work.
            options = {"interrupt": self.was_connected}
            with contextlib.suppress(Error, TimeoutError):
                self._node.call(f"POST /v1/tasks/{self.id}/cancel", options, _CANCEL_SECONDS_MAX)
            self.ended.wait(_CAUSE_SECONDS_MAX)
        self._is_released = True
        if self._run is not None:
            self._run.hang_up()
