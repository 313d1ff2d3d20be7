"""One warm process: an attached task, and a forwarded connection to it that carries the calls."""

from __future__ import annotations

import codecs
import contextlib
import hmac
import json
import os
import re
import secrets
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from importlib.machinery import PathFinder
from pathlib import Path
from typing import Any

from . import _worker
from ._node import EVENT, STDERR, STDOUT, Answer, Error, Json, Node, hang_up, parse
from ._task import status_of

# How long the error of a lost process waits for its cause, such as the signal that ended it.
_CAUSE_SECONDS_MAX = 5
# How long the node and the process have to connect, once the process listens.
_CONNECT_SECONDS_MAX = 60
# How long a cancel is waited for: a call has 30 s after SIGINT. The node goes on afterwards.
_CANCEL_SECONDS_MAX = 40
_RECONNECT_PAUSE_SECONDS = 0.5
# How long a call waits for a machine to which its task is bound. The node would wait for ever.
_AWAY_SECONDS_MAX = 120

_VERSION = "{}.{}".format(*sys.version_info)
_MARKER = "populi-python:"
_GREETING = re.compile(rf"{_MARKER} (port|version) (\S+)\n".encode())
# Output before the greeting that is held back, because the greeting may begin in it.
_GREETING_BYTES_MAX = 64

# Any version of Python can run this, and so report that it is the wrong one.
_START = f"""
version = "%d.%d" % sys.version_info[:2]
if version != "{_VERSION}":
    print("{_MARKER} version " + version)
    sys.exit(1)
worker = {{"__name__": "populi_worker"}}
exec(compile(start["worker"], "<populi>", "exec"), worker)
worker["serve"](start)
"""
_READ_START = "import json, sys; start = json.load(sys.stdin); exec(start['code'])"


class WorkerLost(Error):
    """The process of a call has ended, or is out of reach. The call may have run in part."""


class RemoteError(Error):
    """The traceback from the other machine, as the cause of an exception or in its place."""


def command(python: str | Sequence[str] | None, folder: Json | None) -> list[str]:
    """The command of a warm process. It gets its code and its keys on standard input."""
    if python is not None:
        return [*([python] if isinstance(python, str) else python), "-u", "-c", _READ_START]
    own = [] if folder is None else [os.path.relpath(".venv/bin/python", folder.get("inside", "."))]
    choices = " ".join([*own, f"python{_VERSION}", "python3"])
    script = f'for p in {choices}; do command -v $p >/dev/null && break; done; exec $p -u -c "$0"'
    return ["/bin/sh", "-c", script, _READ_START]


def start_of(folder: Json | None) -> Json:
    """What each process needs before its first call."""
    # In a call, the loaded cloudpickle was sent along, and has no files.
    spec = PathFinder.find_spec("cloudpickle")
    if spec is None or spec.origin is None:
        raise Error("cloudpickle is missing; type `pip install cloudpickle`")
    modules = {
        f"cloudpickle.{path.stem}".removesuffix(".__init__"): path.read_text("utf-8")
        for path in Path(spec.origin).parent.glob("*.py")
    }
    paths = []
    if folder is not None:
        root = Path(folder["path"]).resolve()
        prefix = Path(sys.prefix).resolve()
        paths = [
            os.path.relpath(path, root / folder.get("inside", "."))
            for path in (Path(entry).resolve() for entry in sys.path)
            if path.is_relative_to(root) and not path.is_relative_to(prefix)
        ]
    worker = Path(_worker.__file__).read_text("utf-8")
    return {"code": _START, "worker": worker, "modules": modules, "paths": paths, "marker": _MARKER}


def say(text: str) -> None:
    _write(STDERR, f"populi: {text}\n")


def _write(kind: int, text: str) -> None:
    # Output that nobody can take must not end the calls.
    with contextlib.suppress(OSError, ValueError, AttributeError):
        stream = sys.stdout if kind == STDOUT else sys.stderr
        stream.write(text)
        stream.flush()


class Process:
    """One thread calls the methods, except `cancel`. Another reads the events of the task."""

    def __init__(self, node: Node, request: Json, start: Json, changed: Callable[[], None]) -> None:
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
        self._machine = "its machine"
        self.port: int | None = None
        self.waits: str | None = None
        """Why the task has no machine yet."""
        self.has_waited = False
        self.is_cancelled = False
        self._is_idle = False
        self._is_closed = False
        self._is_awaiting = False
        self._has_answered = False
        self._away_since: float | None = None

    def submit(self) -> None:
        self._run = self._node.open("POST /v1/run", self._request)
        threading.Thread(target=self._follow, args=[self._run], daemon=True).start()

    def _follow(self, run: Answer) -> None:
        text = {kind: codecs.getincrementaldecoder("utf-8")("replace") for kind in (STDOUT, STDERR)}
        try:
            for kind, payload in run.frames():
                if kind == EVENT:
                    self._on_event(parse(payload))
                else:
                    output = self._greet(payload) if kind == STDOUT and not self.port else payload
                    _write(kind, text[kind].decode(output))
        except Error as error:
            self._failure = self._failure or error
        finally:
            _write(STDOUT, text[STDOUT].decode(self._held, True))
            run.close()
            self._ended.set()
            self._disconnect()
            self._changed()

    def _on_event(self, event: Json) -> None:
        if event["type"] == "result":
            self._result = event["task"]
        if event["type"] != "state":
            return
        if self._task is None:
            self._task = event["taskId"]
            threading.Thread(target=self._send_start, daemon=True).start()
        self._machine = event.get("node") or self._machine
        is_waiting = event["state"] in ("queued", "placing") and event.get("detail")
        self.waits = f"task {self._task} waits: {event['detail']}" if is_waiting else None
        self.has_waited |= bool(is_waiting)
        is_away = event.get("reason") == "worker_away"
        self._away_since = (self._away_since or time.monotonic()) if is_away else None
        if is_away or event["state"] == "fallback":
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
                f"{self._machine} runs Python {found[2].decode()}, and this program runs "
                f"{_VERSION}; install python{_VERSION} there, or name it with Executor(python=...)"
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
        except OSError:
            raise self.loss(f"cannot be reached on its port {self.port}") from None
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

    def _await_answer(self) -> _worker.Parts:
        """Connects again while the task lives. The process accepts when its call has ended."""
        assert self.port is not None
        is_broken = False
        while True:
            with contextlib.suppress(OSError, Error, StopIteration):
                if is_broken:
                    self._open_channel(self.port, None)
                assert self._channel is not None
                return self._channel.receive()
            is_broken = True
            away = time.monotonic() - (self._away_since or time.monotonic())
            is_over = self.is_cancelled or away > _AWAY_SECONDS_MAX
            if is_over or self._ended.wait(_RECONNECT_PAUSE_SECONDS):
                raise ConnectionResetError

    def _say_done(self) -> None:
        if self._is_awaiting and self._channel is not None:
            self._is_awaiting = False
            with contextlib.suppress(OSError):
                self._channel.socket.sendall(_worker.DONE)

    def call(self, call: object) -> Any:
        """`call` is a function with its arguments, or their pickle."""
        assert self._channel is not None
        parts = [call] if isinstance(call, bytes) else _worker.dump(call)
        self._is_idle = False
        try:
            self._channel.send(parts)
            del parts
            self._is_awaiting = True
            trace, *answer = self._await_answer()
        except OSError:
            raise self.loss("was lost during the call, which is not repeated") from None
        self._say_done()
        self._is_idle = self._has_answered = True
        if not trace:
            return _worker.load(answer)
        cause = RemoteError(f"in task {self._task} on {self._machine}\n{str(trace, 'utf-8')}")
        try:
            error = _worker.load(answer)
        except Exception:
            error = None
        if not isinstance(error, BaseException):
            raise cause
        if isinstance(error, ModuleNotFoundError):
            error.msg += (
                f" on {self._machine}; upload your own modules with Executor(files=True),"
                " and install others there or with `setup` in populi.project.toml"
            )
        raise error from cause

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
            f"the Python process on {self._machine} {what} ({cause}); "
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
        if self._run is not None:
            self._run.hang_up()
        self._close_channel()
        home = (self._result or {}).get("folder", {}).get("home", {})
        is_ordinary_end = self._result is not None and "exitCode" in self._result
        if home.get("files") and home["state"] != "home":
            say(f"files are still on {self._machine}; type `populi files {self._task} --get`")
        elif "folder" in self._request and self._has_answered and not (home or is_ordinary_end):
            say(
                f"files of calls that have finished may still be on {self._machine}; "
                f"when it is back, `populi files {self._task}` says how to fetch them"
            )
        for file in home.get("beside", []):
            say(f"{file['path']} was also changed here or by another process; see {file['as']}")

    def _let_exit(self) -> None:
        """The download of the files that the calls have made takes as long as it needs."""
        with contextlib.suppress(Error):
            while not self._ended.wait(_worker.EXIT_SECONDS_MAX + _CAUSE_SECONDS_MAX):
                if "moved" not in self._node.call(f"GET /v1/tasks/{self._task}").get("folder", {}):
                    return
