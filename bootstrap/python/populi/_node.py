"""The node of this machine: `populi request` builds requests, and its socket takes them."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import shutil
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

Json = dict[str, Any]
Value = str | int | float | os.PathLike[str]
Option = bool | Value | Sequence[Value] | None
Env = Mapping[str, Value | None]

EVENT, STDOUT, STDERR, _ERROR = 1, 2, 3, 4
_FRAME_HEADER = struct.Struct(">BI")
_T = TypeVar("_T")

NODE_AWAY = ("node.not_running", "node.stopping")
# How long a node that has stopped is waited for.
RESTART_SECONDS_MAX: float = 120
RETRY_SECONDS = 0.5


class Error(Exception):
    """A failure of the mesh, with its cause and what to do about it."""

    def __init__(self, message: str, code: str | None = None) -> None:
        super().__init__(message)
        self.code = code
        """The node's code for it, as in the reference of errors, if it has one."""


def say(text: str) -> None:
    write(STDERR, f"populi: {text}\n")


def write(kind: int, text: str) -> None:
    # Output that nobody can take must not end the calls.
    with contextlib.suppress(OSError, ValueError, AttributeError):
        stream = sys.stdout if kind == STDOUT else sys.stderr
        stream.write(text)
        stream.flush()


def parse(text: str | bytes) -> Json:
    """The node writes `null` for a field without a value, which is left out here."""
    value: Json = json.loads(
        text, object_pairs_hook=lambda all: {k: v for k, v in all if v is not None}
    )
    return value


def _error_of(shape: Json) -> Error:
    hint = "" if shape["code"] == "input.invalid" else f"; {shape['hint']}"
    return Error(shape["message"] + hint, shape["code"])


def _flags(options: Mapping[str, Option]) -> Iterator[str]:
    for name, value in options.items():
        flag = name.rstrip("_").replace("_", "-")
        if flag == "timeout" and isinstance(value, int | float):
            yield f"--timeout={round(value * 1000)}ms"
        elif flag == "gpus" and isinstance(value, bool):
            yield f"--gpus={int(value)}"
        elif isinstance(value, bool):
            negated = flag in ("wait", "project", "environment")
            if value != negated:
                yield f"--no-{flag}" if negated else f"--{flag}"
        elif isinstance(value, Sequence) and not isinstance(value, str):
            yield from (f"--{flag}={one}" for one in value)
        elif value is not None:
            yield f"--{flag}={value}"


def prepare(argv: Sequence[str], env: Env, options: Mapping[str, Option]) -> tuple[Node, Json]:
    """Asks the program `populi` for the node's socket, and for the request with these options."""
    # A notebook that was started from a desktop often lacks the installer's folder in its PATH.
    program = shutil.which("populi") or shutil.which(os.path.expanduser("~/.local/bin/populi"))
    if program is None:
        raise Error("the program `populi` is not in PATH; install it, and type `populi up`")
    secrets = [f"--env={name}" for name, value in env.items() if value is None]
    asked = subprocess.run(
        [program, "request", "--json", *_flags(options), *secrets, "--", *argv],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
    if not asked.stdout.startswith("{"):
        cause = asked.stderr.strip().removeprefix("populi: ").partition("\n")[0]
        raise Error(f"{cause}; `populi submit --help --all` lists the options", "input.invalid")
    answer = json.loads(asked.stdout)
    if "error" in answer:
        raise _error_of(answer["error"])
    write(STDERR, asked.stderr)
    request: Json = answer["request"]
    if options.get("files") is False:
        folder = request.pop("folder", None) or {}
        if folder.get("setup"):
            say("warning: the setup of the project does not run, because of files=False")
    # These values stay out of the arguments, which every account of this machine can read.
    for name, value in env.items():
        if value is not None:
            request["env"][name] = str(value)
            for field in ("secrets", "secretValues"):
                (request.get(field) or {}).pop(name, None)
    return Node(answer["socket"]), request


def hang_up(connection: socket.socket) -> None:
    """Unlike `close`, this wakes a thread that reads, and works although a fork has a copy."""
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


class Answer:
    """One call to the node. Closing it before its end cancels what the call has started."""

    def __init__(self, path: str, route: str, body: Json | bytes | None, timeout: float | None):
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(timeout)
        method, url = route.split()
        data = json.dumps(body).encode() if isinstance(body, dict) else body or b""
        task = os.environ.get("POPULI_TASK_ID", "")
        head = f"{method} {url} HTTP/1.1\r\nhost: populi\r\ncontent-length: {len(data)}\r\n"
        head += f"x-populi-task: {task}\r\n\r\n" if task.isdecimal() else "\r\n"
        self._response = http.client.HTTPResponse(self._socket)
        try:
            with self._coded():
                self._socket.connect(path)
                self._socket.sendall(head.encode() + data)
                self._response.begin()
            if self._response.status != 200:
                raise _error_of(self.value())
        except BaseException:
            self.close()
            raise

    @contextlib.contextmanager
    def _coded(self) -> Iterator[None]:
        try:
            yield
        except TimeoutError:
            raise
        except (OSError, http.client.HTTPException, struct.error):
            message = "the node of this machine has stopped; start it with `populi up`"
            raise Error(message, "node.not_running") from None

    def value(self) -> Json:
        with self._coded():
            return parse(self._response.read())

    def frames(self) -> Iterator[tuple[int, bytes]]:
        with self._coded():
            while header := self._response.read(_FRAME_HEADER.size):
                kind, length = _FRAME_HEADER.unpack(header)
                payload = self._response.read(length)
                if kind == _ERROR:
                    raise _error_of(parse(payload))
                yield kind, payload

    def event(self) -> Json:
        with self._coded():
            for _, payload in self.frames():
                return parse(payload)
            raise ConnectionResetError

    def hang_up(self) -> None:
        hang_up(self._socket)

    def close(self) -> None:
        self.hang_up()
        self._response.close()
        self._socket.close()


class Node:
    def __init__(self, path: str) -> None:
        self._path = path
        self._is_away = False

    def across_restart(self, ask: Callable[[], _T], is_over: Callable[[], bool] = bool) -> _T:
        """Asks again when the node is back, unless `is_over` by then."""
        deadline = None
        while True:
            began = time.monotonic()
            try:
                answer = ask()
                self._is_away = False
                return answer
            except Error as error:
                now = time.monotonic()
                # A call that has lasted shows that the node was back.
                if deadline is None or now - began > 10 * RETRY_SECONDS:
                    deadline = now + RESTART_SECONDS_MAX
                if error.code not in NODE_AWAY or now > deadline or is_over():
                    raise
            if not self._is_away:
                self._is_away = True
                say("the node of this machine has stopped; waiting for `populi up`")
            time.sleep(RETRY_SECONDS)

    def open(
        self, route: str, body: Json | bytes | None = None, timeout: float | None = None
    ) -> Answer:
        return Answer(self._path, route, body, timeout)

    def call(
        self, route: str, body: Json | bytes | None = None, timeout: float | None = None
    ) -> Json:
        with contextlib.closing(self.open(route, body, timeout)) as answer:
            return answer.value()
