"""One warm process: an attached task, and a forwarded connection to it that carries the calls."""

from __future__ import annotations

import codecs
import contextlib
import hmac
import itertools
import json
import os
import re
import secrets
import socket
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures.process import BrokenProcessPool
from typing import Any

from . import _worker
from ._encoder import Encoder
from ._freezer import Call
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
    hang_up,
    parse,
    say,
    write,
)
from ._script import Parts, Unpickler
from ._start import MARKER, VERSION
from ._task import status_of

# How long the error of a lost process waits for its cause, such as the signal that ended it.
_CAUSE_SECONDS_MAX = 5
# How long the node and the process have to connect, once the process listens.
_CONNECT_SECONDS_MAX = 60
# How long a cancel is waited for: a call has 30 s after SIGINT. The node goes on afterwards.
_CANCEL_SECONDS_MAX = 40
# How long a call waits for a machine to which its task is bound. The node would wait for ever.
_AWAY_SECONDS_MAX = 120

_GREETING = re.compile(rf"{MARKER} (port|version) (\S+)\n".encode())
# Output before the greeting that is held back, because the greeting may begin in it.
_GREETING_BYTES_MAX = 64

# A task with these reasons was ended by the mesh, and not by its call or by a user.
_INTERRUPTED = ("worker_lost", "submitter_restarted", "local_execution_ended", "machine_slept")
_DOWNLOAD_TRIES_MAX = 3


class WorkerLost(Error, BrokenProcessPool):
    """The process of a call has ended, or is out of reach. The call may have run in part."""


class RemoteError(Error):
    """The traceback from the other machine, as the cause of an exception or in its place."""


class Process:
    """One thread calls the methods, except `cancel`. Another reads the events of the task."""

    def __init__(
        self,
        node: Node,
        request: Json,
        start: Json,
        changed: Callable[[], None],
        warn: Callable[[str], None],
    ) -> None:
        self._warn = warn
        self._encoder = Encoder()
        self._node = node
        self._request = request
        self._keys = secrets.token_bytes(2 * _worker.KEY_BYTES)
        self._start = start
        self._changed = changed
        self._run: Answer | None = None
        self._forward: Answer | None = None
        self._channel: _worker.Channel | None = None
        self._ended = threading.Event()
        self._failure: Error | None = None
        self._result: Json | None = None
        self._held = b""
        self._task: str | None = None
        self.machine = "its machine"
        self.port: int | None = None
        self.waits: str | None = None
        """Why the task has no machine yet."""
        self.has_waited = False
        self.is_cancelled = False
        self._is_idle = False
        self._is_closed = False
        self._is_released = False
        self.is_placed = False
        self._is_awaiting = False
        self._has_unfetched_files = False
        self._has_lost_node = False
        self._is_polled = False
        self._output_bytes = 0
        self._calls = 0
        self.has_delivered = False
        """Whether files of its last call were downloaded."""
        self.runs_here = False
        self.has_answered = False
        self._has_run = False
        self._away_since: float | None = None

    def submit(self) -> None:
        self._run = self._node.across_restart(
            lambda: self._node.open("POST /v1/run", self._request), self._is_over
        )
        threading.Thread(target=self._follow, args=[self._run], daemon=True).start()

    def _is_over(self) -> bool:
        return self.is_cancelled or self._is_closed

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
                if not self._has_lost_node or self._task is None:
                    raise
            self._has_lost_node |= self._result is None
            while self._result is None and self._task is not None and not self._is_released:
                self._node.across_restart(lambda: self._poll(read), self._is_over)
        except Error as error:
            self._failure = self._failure or error
        finally:
            write(STDOUT, text[STDOUT].decode(self._held, True))
            self._ended.set()
            self._disconnect()
            self._changed()

    def _poll(self, read: Callable[[Answer], None]) -> None:
        """A task with a folder outlives a restart of the node, but its events do not."""
        self._is_polled = True
        route = f"/v1/tasks/{self._task}"
        task = self._node.call(f"GET {route}")
        if task["outputBytes"] > self._output_bytes:
            rest = {"follow": False, "tail": {"from": self._output_bytes}}
            read(self._node.open(f"POST {route}/logs", rest))
        if "endedUnixMs" in task:
            with contextlib.closing(self._node.open(f"POST {route}/wait")) as waiting:
                self._result = waiting.event()
            return
        self._has_lost_node = task["attached"] or self._channel is None
        if self._has_lost_node:
            with contextlib.suppress(Error, TimeoutError):
                self._node.call(f"POST {route}/cancel", None, _CAUSE_SECONDS_MAX)
        self._note_away("awaySinceUnixMs" in task)
        time.sleep(RETRY_SECONDS)

    def _note_away(self, is_away: bool) -> None:
        self._away_since = (self._away_since or time.monotonic()) if is_away else None
        if is_away:
            self._disconnect()

    @property
    def was_interrupted(self) -> bool:
        """Whether the loss or restart of a node has ended the process, and nothing of it runs."""
        if not self.has_ended or self.is_cancelled:
            return False
        if self._result is None:
            return self._has_lost_node and self._task is None
        if self._result.get("mayBeRunning"):
            return False
        # A process that loses its connection between two calls exits.
        has_left = self._is_polled and self._result.get("exitCode") == 0
        return has_left or self._has_lost_node or self._result.get("reason") in _INTERRUPTED

    @property
    def has_never_run(self) -> bool:
        """Whether the task has failed for lack of a machine."""
        end = self._result or {}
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
            if self._task is not None and not self.is_placed:
                route = f"GET /v1/tasks/{self._task}/explanation"
                return (
                    f"task {self._task} {self._node.call(route, None, _CAUSE_SECONDS_MAX)['now']}"
                )
        return None

    def _on_event(self, event: Json) -> None:
        if event["type"] == "result":
            self._result = event["task"]
            self._has_lost_node = event.get("isNodeStopping", False)
        if event["type"] == "missing":
            self._output_bytes += event["bytes"]
        if event["type"] != "state":
            return
        if self._task is None:
            self._task = event["taskId"]
            threading.Thread(target=self._send_start, daemon=True).start()
        self.machine = event.get("node") or self.machine
        is_waiting = event["state"] in ("queued", "placing") and event.get("detail")
        self.waits = f"task {self._task} waits: {event['detail']}" if is_waiting else None
        self.has_waited |= bool(is_waiting)
        self.is_placed = event["state"] in ("offered", "running")
        self._has_run |= event["state"] == "running"
        self._note_away(event.get("reason") == "worker_away")
        if event["state"] == "fallback":
            self._disconnect()
        self._changed()

    def _send_start(self) -> None:
        start = json.dumps({**self._start, "keys": self._keys.hex()}).encode()
        # If the node refuses the input, the task has ended, and its result says why.
        with contextlib.suppress(Error):
            self._node.call(f"POST /v1/tasks/{self._task}/input", start)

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
        return self._ended.is_set()

    def connect(self) -> None:
        if self.port is None:
            raise self.loss("has ended before its first call")
        try:
            self._open_channel(self.port, _CONNECT_SECONDS_MAX)
        except (OSError, Error) as error:
            if isinstance(error, Error) and error.code in NODE_AWAY:
                self._await_end()
            lost = self.loss(f"cannot be reached on its port {self.port}")
            raise (error if isinstance(error, Error) else lost) from None
        self._is_idle = True

    def _open_channel(self, port: int, timeout: float | None) -> None:
        """Each side shows the other its key, before either reads a pickle."""
        self._close_channel()
        self._channel = channel = _worker.Channel(self._open_port(port))
        if self.has_ended or self.is_cancelled:
            raise ConnectionAbortedError
        channel.socket.settimeout(timeout)
        channel.socket.sendall(self._keys[: _worker.KEY_BYTES])
        key = channel.read(_worker.KEY_BYTES)
        if not hmac.compare_digest(key, self._keys[_worker.KEY_BYTES :]):
            raise ConnectionRefusedError
        channel.socket.settimeout(None)

    def _close_channel(self) -> None:
        for part in (self._channel, self._forward):
            if part is not None:
                part.close()

    def _open_port(self, port: int) -> socket.socket:
        # The path of a socket has at most 104 bytes, which a folder in TMPDIR may exceed.
        parent = tempfile.gettempdir() if len(tempfile.gettempdir()) < 70 else "/tmp"
        with tempfile.TemporaryDirectory(prefix="populi-", dir=parent) as folder:
            path = os.path.join(folder, "calls")
            request = {"to": self._task, "port": port, "socket": path}
            try:
                self._forward = self._node.open("POST /v1/forward", request, _CONNECT_SECONDS_MAX)
                self._forward.event()
            except Error as error:
                if error.code != "forward.runs_here":
                    raise
                self.runs_here = True
                connection = socket.create_connection(("127.0.0.1", port), _CONNECT_SECONDS_MAX)
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                return connection
            connection = socket.socket(socket.AF_UNIX)
            connection.settimeout(_CONNECT_SECONDS_MAX)
            connection.connect(path)
            return connection

    def is_connected(self) -> bool:
        """An idle process sends nothing, so a socket that can be read has been closed."""
        if self._channel is None or not self._is_idle or self.has_ended:
            return False
        try:
            self._channel.socket.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def _await_answer(self) -> Parts:
        """Connects again while the task lives. The process accepts when its call has ended."""
        assert self.port is not None
        is_broken = False
        while True:
            with contextlib.suppress(OSError, Error):
                if is_broken:
                    self._open_channel(self.port, None)
                assert self._channel is not None
                return self._channel.receive()
            is_broken = True
            away = time.monotonic() - (self._away_since or time.monotonic())
            is_over = self.is_cancelled or away > _AWAY_SECONDS_MAX
            if is_over or self._ended.wait(RETRY_SECONDS):
                raise ConnectionResetError

    def _await_end(self) -> None:
        deadline = time.monotonic() + _AWAY_SECONDS_MAX
        while not (self.is_cancelled or self.has_ended) and time.monotonic() < deadline:
            self._ended.wait(RETRY_SECONDS)

    def _say_done(self) -> None:
        if self._is_awaiting and self._channel is not None:
            self._is_awaiting = False
            with contextlib.suppress(OSError):
                self._channel.socket.sendall(_worker.DONE)

    def _exchange(self, message: list[bytes]) -> tuple[Json, Parts]:
        assert self._channel is not None
        try:
            self._channel.send(message)
        except OSError:
            self._disconnect()
        try:
            self._is_awaiting = True
            first, *answer = self._await_answer()
        except OSError:
            raise self.loss("was lost during the call, which is not repeated") from None
        self._say_done()
        return json.loads(bytes(first)), answer

    def call(self, call: Call, doubts: _worker.Doubts) -> Any:
        self._is_idle = self.has_delivered = False
        self._calls += 1
        message = self._encoder.encode(call, doubts)
        report, answer = self._exchange(message)
        # A link that has swallowed `DONE` and this call brings the answer to the one before again.
        while report["call"] != self._calls:
            report, answer = self._exchange(message)
        self._is_idle = self.has_answered = True
        for warning in report["warnings"]:
            self._warn(warning)
        self._has_unfetched_files |= report["hasFiles"]
        if self._has_unfetched_files and "snapshot" in self._request["folder"]:
            self._download()
        if report["trace"] is None:
            return Unpickler(answer).load()
        cause = RemoteError(f"in task {self._task} on {self.machine}\n{report['trace']}")
        try:
            error = Unpickler(answer).load()
        except Exception:
            error = None
        if not isinstance(error, BaseException):
            raise cause
        if isinstance(error, ModuleNotFoundError):
            error.msg += (
                f" on {self.machine}; upload your own modules with Executor(files=True),"
                " and install others there or with `setup` in populi.project.toml"
            )
        raise error from cause

    def _download(self) -> None:
        def ask() -> Json:
            return self._node.call(f"POST /v1/tasks/{self._task}/files", {"does": "get"})

        began = time.monotonic()
        for tries in itertools.count(1):
            try:
                home = self._node.across_restart(ask, self._is_over)["folder"].get("home", {})
                break
            except Error as error:
                is_away = f"{error.code}".startswith(
                    ("net.", "operation.", "task.files_unreported")
                )
                may_return = is_away and time.monotonic() - began < _AWAY_SECONDS_MAX
                if self.is_cancelled or (tries >= _DOWNLOAD_TRIES_MAX and not may_return):
                    return self._warn(f"files of a call are still on {self.machine}: {error}")
                time.sleep(RETRY_SECONDS)
        self._has_unfetched_files = home.get("state", "home") != "home"
        self.has_delivered = bool(home.get("files"))
        self._say_conflicts(home)

    def _say_conflicts(self, home: Json) -> None:
        for file in home.get("beside", []):
            say(f"{file['path']} was also changed here or by another process; see {file['as']}")
        if home.get("stayed") and not self._request["folder"]["deletes"]:
            self._warn("files that calls have deleted stay here without Executor(delete=True)")

    def loss(self, what: str) -> Error:
        if not self.is_cancelled:
            self._ended.wait(_CAUSE_SECONDS_MAX)
        if self._failure is not None and self.port is None:
            return self._failure
        cause = str(self._failure or "the connection to it broke")
        if self._result is not None:
            end = status_of(self._result)
            # The rest says why the node does not repeat the task, which holds for every process.
            error = (end.error or "").partition("; it had read input")[0]
            cause = error or end.signal or f"exit code {end.exit_code}"
            if end.state == "cancelled":
                cause = "its task was cancelled"
            elif end.node is None:
                hint = f"`populi explain {self._task}` says what has to change"
                return Error(f"{cause}\n{hint}", "task.failed")
        return WorkerLost(
            f"the Python process on {self.machine} {what} ({cause}); "
            f"`populi task {self._task}` shows more"
        )

    def _disconnect(self) -> None:
        if self._channel is not None:
            hang_up(self._channel.socket)

    def cancel(self) -> None:
        """Returns at once, and makes a running `call` fail."""
        self.is_cancelled = True
        self._say_done()
        self._disconnect()

    def close(self) -> None:
        """Returns when the task has ended and its files are here, or when it is out of reach."""
        if self._is_closed:
            return
        self._is_closed = True
        self._disconnect()
        if self._is_idle:
            self._let_exit()
        if self._task is not None and not self.has_ended:
            # With SIGINT, a running call can save its work.
            options = {"interrupt": self._channel is not None}
            with contextlib.suppress(Error, TimeoutError):
                self._node.call(f"POST /v1/tasks/{self._task}/cancel", options, _CANCEL_SECONDS_MAX)
            self._ended.wait(_CAUSE_SECONDS_MAX)
        self._is_released = True
        if self._run is not None:
            self._run.hang_up()
        self._close_channel()
        home = (self._result or {}).get("folder", {}).get("home", {})
        is_ordinary_end = self._result is not None and "exitCode" in self._result
        if home.get("files") and home["state"] != "home":
            say(f"files are still on {self.machine}; type `populi files {self._task} --get`")
        elif self._has_unfetched_files and not (home or is_ordinary_end):
            say(
                f"files of calls that have finished may still be on {self.machine}; "
                f"when it is back, `populi files {self._task}` says how to fetch them"
            )
        self._say_conflicts(home)

    def _let_exit(self) -> None:
        """The download of the files that the calls have made takes as long as it needs."""
        with contextlib.suppress(Error):
            while not self._ended.wait(_worker.EXIT_SECONDS_MAX + _CAUSE_SECONDS_MAX):
                if "moved" not in self._node.call(f"GET /v1/tasks/{self._task}").get("folder", {}):
                    return
