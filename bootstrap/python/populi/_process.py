"""One warm process: an attached task, and a forwarded connection to it that carries the calls."""

from __future__ import annotations

import contextlib
import hmac
import itertools
import json
import os
import secrets
import socket
import tempfile
import time
from collections.abc import Callable
from typing import Any

from . import _worker
from ._encoder import Encoder
from ._freezer import Call
from ._node import (
    NODE_AWAY,
    RETRY_SECONDS,
    Answer,
    Error,
    Json,
    Node,
    hang_up,
    say,
)
from ._process_task import ProcessTask
from ._script import Parts, Unpickler

# How long the node and the process have to connect, once the process listens.
_CONNECT_SECONDS_MAX = 60
# How long a call waits for a machine to which its task is bound. The node would wait for ever.
_AWAY_SECONDS_MAX = 120

_DOWNLOAD_TRIES_MAX = 3


class RemoteError(Error):
    """The traceback from the other machine, as the cause of an exception or in its place."""


class Process:
    """One thread calls the methods, except `cancel`."""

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
        start = {**start, "keys": self._keys.hex()}
        self.task = ProcessTask(node, request, start, changed, self._disconnect)
        self._forward: Answer | None = None
        self._channel: _worker.Channel | None = None
        self._calls = 0
        self._is_idle = False
        self._is_awaiting = False
        self._has_unfetched_files = False
        self.has_delivered = False
        """Whether files of its last call were downloaded."""
        self.has_answered = False
        self.runs_here = False

    def connect(self) -> None:
        if self.task.port is None:
            raise self.task.loss("has ended before its first call")
        try:
            self._open_channel(self.task.port, _CONNECT_SECONDS_MAX)
        except (OSError, Error) as error:
            if isinstance(error, Error) and error.code in NODE_AWAY:
                self.task.await_end(_AWAY_SECONDS_MAX)
            lost = self.task.loss(f"cannot be reached on its port {self.task.port}")
            raise (error if isinstance(error, Error) else lost) from None
        self._is_idle = True

    def _open_channel(self, port: int, timeout: float | None) -> None:
        """Each side shows the other its key, before either reads a pickle."""
        self._close_channel()
        self._channel = channel = _worker.Channel(self._open_port(port))
        self.task.was_connected = True
        if self.task.has_ended or self.task.is_cancelled:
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
            request = {"to": self.task.id, "port": port, "socket": path}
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
        if self._channel is None or not self._is_idle or self.task.has_ended:
            return False
        try:
            self._channel.socket.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def _await_answer(self) -> Parts:
        """Connects again while the task lives. The process accepts when its call has ended."""
        assert self.task.port is not None
        is_broken = False
        while True:
            with contextlib.suppress(OSError, Error):
                if is_broken:
                    self._open_channel(self.task.port, None)
                assert self._channel is not None
                return self._channel.receive()
            is_broken = True
            away = time.monotonic() - (self.task.away_since or time.monotonic())
            is_over = self.task.is_cancelled or away > _AWAY_SECONDS_MAX
            if is_over or self.task.ended.wait(RETRY_SECONDS):
                raise ConnectionResetError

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
            raise self.task.loss("was lost during the call, which is not repeated") from None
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
        cause = RemoteError(f"in task {self.task.id} on {self.task.machine}\n{report['trace']}")
        try:
            error = Unpickler(answer).load()
        except Exception:
            error = None
        if not isinstance(error, BaseException):
            raise cause
        if isinstance(error, ModuleNotFoundError):
            error.msg += (
                f" on {self.task.machine}; upload your own modules with Executor(files=True),"
                " and install others there or with `setup` in populi.project.toml"
            )
        raise error from cause

    def _download(self) -> None:
        def ask() -> Json:
            return self._node.call(f"POST /v1/tasks/{self.task.id}/files", {"does": "get"})

        began = time.monotonic()
        for tries in itertools.count(1):
            try:
                home = self._node.across_restart(ask, self.task.is_over)["folder"].get("home", {})
                break
            except Error as error:
                is_away = f"{error.code}".startswith(
                    ("net.", "operation.", "task.files_unreported")
                )
                may_return = is_away and time.monotonic() - began < _AWAY_SECONDS_MAX
                if self.task.is_cancelled or (tries >= _DOWNLOAD_TRIES_MAX and not may_return):
                    return self._warn(f"files of a call are still on {self.task.machine}: {error}")
                time.sleep(RETRY_SECONDS)
        self._has_unfetched_files = home.get("state", "home") != "home"
        self.has_delivered = bool(home.get("files"))
        self._say_conflicts(home)

    def _say_conflicts(self, home: Json) -> None:
        for file in home.get("beside", []):
            say(f"{file['path']} was also changed here or by another process; see {file['as']}")
        if home.get("stayed") and not self._request["folder"]["deletes"]:
            self._warn("files that calls have deleted stay here without Executor(delete=True)")

    def _disconnect(self) -> None:
        if self._channel is not None:
            hang_up(self._channel.socket)

    def cancel(self) -> None:
        """Returns at once, and makes a running `call` fail."""
        self.task.is_cancelled = True
        self._say_done()
        self._disconnect()

    def close(self) -> None:
        """Returns when the task has ended and its files are here, or when it is out of reach."""
        if self.task.is_closed:
            return
        self.task.is_closed = True
        self._disconnect()
        if self._is_idle:
            self.task.let_exit()
        self.task.end()
        self._close_channel()
        home = (self.task.result or {}).get("folder", {}).get("home", {})
        is_ordinary_end = self.task.result is not None and "exitCode" in self.task.result
        if home.get("files") and home["state"] != "home":
            say(f"files are still on {self.task.machine}; type `populi files {self.task.id} --get`")
        elif self._has_unfetched_files and not (home or is_ordinary_end):
            say(
                f"files of calls that have finished may still be on {self.task.machine}; "
                f"when it is back, `populi files {self.task.id}` says how to fetch them"
            )
        self._say_conflicts(home)
