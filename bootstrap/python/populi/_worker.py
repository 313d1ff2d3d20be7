"""The process that runs the calls, and the messages between it and the caller.

The caller sends this file to the other machine, so it imports only what is sent along.
"""

from __future__ import annotations

import contextlib
import hmac
import io
import itertools
import json
import marshal
import operator
import os
import selectors
import signal
import socket
import struct
import sys
import traceback
from collections import Counter
from collections.abc import Iterator
from importlib.machinery import ModuleSpec
from typing import Any

from ._script import Parts, Script, Unpickler, dump, namespace
from ._settings import AfterImport
from ._watch import StrayFiles, Watch

KEY_BYTES = 32
# Connections that have not shown the key yet. Above the limit, the oldest is closed.
_STRANGERS_MAX = 64
# A smaller message is written in one piece, which is faster than a write for each part.
_JOINED_BYTES_MAX = 64 * 1024
# How long the process has to exit. A thread that a call has left behind would hold the GPU.
EXIT_SECONDS_MAX = 30
_NUMBER = struct.Struct(">Q")
# The caller sends this byte when it has the answer, or does not want it any more.
DONE = b"."

Doubts = tuple[list[str], list[tuple[str, str, object]], list[str] | None]
"""Environment variables that the caller has, values of modules that it has changed,
and in a pool without a folder the texts that may be relative paths."""


class Channel:
    """Messages over a socket: the number of parts, the length of each, and the parts."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self._reader = connection.makefile("rb")

    def send(self, parts: Parts) -> None:
        lengths = [len(part) for part in parts]
        header = struct.pack(f">{len(parts) + 1}Q", len(parts), *lengths)
        is_small = sum(lengths) <= _JOINED_BYTES_MAX
        for piece in [b"".join([header, *parts])] if is_small else [header, *parts]:
            self.socket.sendall(piece)

    def receive(self) -> list[bytearray]:
        (count,) = _NUMBER.unpack(self.read(_NUMBER.size))
        return [self.read(length) for (length,) in _NUMBER.iter_unpack(self.read(8 * count))]

    def read(self, length: int) -> bytearray:
        data = bytearray(length)
        if self._reader.readinto(data) < length:
            raise ConnectionResetError
        return data

    def close(self) -> None:
        self._reader.close()
        self.socket.close()


def _accept(listener: socket.socket, key: bytes) -> socket.socket:
    """Every account of this machine can reach the port, but only the caller knows the key."""
    shown: dict[socket.socket, bytes] = {}
    with selectors.DefaultSelector() as selector:

        def drop(stranger: socket.socket) -> None:
            selector.unregister(stranger)
            del shown[stranger]
            stranger.close()

        selector.register(listener, selectors.EVENT_READ)
        while True:
            connection = selector.select()[0][0].data
            if connection is None:
                if len(shown) == _STRANGERS_MAX:
                    drop(next(iter(shown)))
                connection = listener.accept()[0]
                shown[connection] = b""
                selector.register(connection, selectors.EVENT_READ, connection)
                continue
            try:
                more = connection.recv(KEY_BYTES - len(shown[connection]))
            except OSError:
                more = b""
            shown[connection] += more
            if hmac.compare_digest(shown[connection], key):
                caller: socket.socket = connection
                for stranger in [one for one in shown if one is not caller]:
                    drop(stranger)
                return caller
            if not more or len(shown[connection]) == KEY_BYTES:
                drop(connection)


def _connect(listener: socket.socket, keys: bytes) -> Channel:
    connection = _accept(listener, keys[:KEY_BYTES])
    # A connection that has broken meanwhile fails at its next use.
    with contextlib.suppress(OSError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(keys[KEY_BYTES:])
    return Channel(connection)


def _deliver(channel: Channel, answer: Parts) -> bool:
    """Returns false if the caller may still wait for the answer."""
    with contextlib.suppress(OSError):
        channel.send(answer)
    with contextlib.suppress(OSError):
        return channel.read(1) == DONE
    return False


def is_literal(value: object, literal: object) -> bool:
    try:
        return type(value) is type(literal) and value == literal
    except Exception:
        return False


def _confirm(doubts: Doubts, stray_files: StrayFiles) -> Iterator[str]:
    variables, literals, paths = doubts
    if paths is not None and (found := [*filter(os.path.exists, paths), *stray_files.read()]):
        yield (
            f"{os.path.abspath(found[0])} is on the machine of the process; "
            "calls write into your folder only with Executor(files=True)"
        )
    for name in variables:
        if name not in os.environ:
            yield f"the process lacks the variable {name}; Executor(env={{{name!r}: …}}) sets it"
    for module, name, literal in literals:
        with contextlib.suppress(Exception):
            if is_literal(operator.attrgetter(name)(sys.modules[module]), literal):
                yield (
                    f"this program has changed {module}.{name}, but the process has the value "
                    "from the file; pass it as an argument, or set it in an initializer"
                )


class Calls:
    """Runs the messages of `_encoder`."""

    def __init__(self, root: str | None) -> None:
        self._script = Script()
        self._numbers = itertools.count(1)
        self._blocks: dict[int, bytearray] = {}
        self._watch = None if root is None else Watch(root)
        self._stray_files = StrayFiles()

    def _receive(self, channel: Channel) -> dict[str, Any]:
        first, *data = channel.receive()
        header: dict[str, Any] = marshal.loads(first)
        blocks = self._blocks | dict(zip(header["blocks"], data, strict=True))
        del data
        self._blocks = {number: blocks[number] for number in header["kept"]}
        pickles = [header["arguments"], *header["versions"].values()]
        uses = Counter(number for parts in pickles for part in parts for number in part)
        for parts in pickles:
            for at, numbers in enumerate(parts):
                # A call may change its arrays, so each gets a copy.
                parts[at] = bytearray()
                for number in numbers:
                    uses[number] -= 1
                    parts[at] += blocks[number] if uses[number] else blocks.pop(number)
        for number in header["unused"]:
            self._script.forget(number)
        self._script.unloaded.update(header.pop("versions"))
        return header

    def answer(self, channel: Channel) -> Parts:
        """Runs one call. The answer has a report as JSON, and the result or the exception."""
        header = self._receive(channel)
        warnings, trace = [], None
        try:
            warnings += [self._script.bind(*one) for one in header["bind"]]
            warnings += map(self._script.check_reset, header["touched"])
            function, args, kwargs = Unpickler(header.pop("arguments")).load()
            answer = dump(function(*args, **kwargs))
        except BaseException as error:
            # The first frame is this function.
            frames = error.__traceback__ and error.__traceback__.tb_next
            trace = "".join(traceback.format_exception(type(error), error, frames))
            del frames
            try:
                answer = dump(error)
            except Exception:
                answer = dump(None)
        with contextlib.suppress(OSError, ValueError, AttributeError):
            sys.stdout.flush()
            sys.stderr.flush()
        report = {
            "call": next(self._numbers),
            "trace": trace,
            "warnings": [*filter(None, warnings), *_confirm(header["doubts"], self._stray_files)],
            "hasFiles": self._watch is not None and self._watch.has_changed(),
        }
        return [json.dumps(report).encode(), *answer]


def serve(start: dict[str, Any]) -> None:
    script = namespace()
    for name in [name for name in script if not name.startswith("__")]:
        del script[name]
    # With this, `multiprocessing` does not run `__file__` in the processes that it spawns.
    script["__spec__"] = ModuleSpec("__main__", None)
    if start["file"] is not None:
        script["__file__"] = os.path.abspath(start["file"])
    # Python imports it only when it shows a warning, which is too late for its filters.
    __import__("warnings")
    sys.meta_path.insert(0, AfterImport(start["settings"]))
    calls = Calls(start["root"])
    # Absolute paths, so that imports still work after a call has changed the folder.
    paths = [*start["paths"], *sys.path]
    sys.path[:] = [os.path.abspath(path) for path in paths]
    # Whole lines, so that those of several processes do not mix at the caller.
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors="replace")
            stream.reconfigure(line_buffering=True, write_through=False)
    keys = bytes.fromhex(start["keys"])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        print(f"{start['marker']} port {listener.getsockname()[1]}", flush=True)
        channel = _connect(listener, keys)
        with contextlib.suppress(ConnectionError, KeyboardInterrupt):
            while True:
                answer = calls.answer(channel)
                # A machine may have slept. The lease of the task limits this wait.
                while not _deliver(channel, answer):
                    channel.close()
                    channel = _connect(listener, keys)
                del answer
        channel.close()
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(EXIT_SECONDS_MAX)
