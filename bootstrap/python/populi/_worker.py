"""The process that runs the calls, and the messages between it and the caller.

The caller sends this file to the other machine, so it imports only the standard library.
"""

from __future__ import annotations

import contextlib
import hmac
import importlib
import io
import os
import pickle
import selectors
import signal
import socket
import struct
import sys
import traceback
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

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

Parts = Sequence[bytes | bytearray | memoryview]


def dump(value: object) -> Parts:
    """A pickle, followed by the memory of large arrays, which is not copied."""
    buffers: list[pickle.PickleBuffer] = []
    data = importlib.import_module("cloudpickle").dumps(value, 5, buffers.append)
    return [data, *(buffer.raw() for buffer in buffers)]


def load(parts: Parts) -> Any:
    return pickle.loads(parts[0], buffers=parts[1:])


class _Unpickler(pickle.Unpickler):
    """Names the caller's functions and classes in `__main__`, where `multiprocessing` looks."""

    def __init__(self, parts: Parts) -> None:
        super().__init__(io.BytesIO(parts[0]), buffers=parts[1:])
        self._made: list[Any] = []

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if name not in ("_make_function", "_make_skeleton_class"):
            return found
        made = self._made

        def make(*args: Any) -> Any:
            made.append(found(*args))
            return made[-1]

        return make

    def load(self) -> Any:
        value = super().load()
        for one in self._made:
            if one.__module__ == "__main__" and one.__qualname__.isidentifier():
                setattr(sys.modules["__main__"], one.__qualname__, one)
        return value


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

    def receive(self) -> Parts:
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


class _SentModules:
    """Imports the caller's cloudpickle, because pickles name functions of exactly its version."""

    def __init__(self, sources: dict[str, str]) -> None:
        self._sources = sources

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        loader: Any = self
        is_sent = name in self._sources
        return ModuleSpec(name, loader, is_package="." not in name) if is_sent else None

    def create_module(self, _: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self._sources[module.__name__], module.__name__, "exec"), vars(module))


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


def _answer(channel: Channel) -> Parts:
    """Runs one call. The answer begins with the text of its traceback, which may be empty."""
    parts = channel.receive()
    try:
        function, args, kwargs = _Unpickler(parts).load()
        del parts
        answer = [b"", *dump(function(*args, **kwargs))]
    except BaseException as error:
        # The first frame is this function.
        frames = error.__traceback__ and error.__traceback__.tb_next
        text = "".join(traceback.format_exception(type(error), error, frames))
        answer = [text.encode(errors="backslashreplace")]
        try:
            answer += dump(error)
        except Exception:
            answer += dump(None)
    with contextlib.suppress(OSError, ValueError, AttributeError):
        sys.stdout.flush()
        sys.stderr.flush()
    return answer


def serve(start: dict[str, Any]) -> None:
    for name in [name for name in sys.modules if name in start["modules"]]:
        del sys.modules[name]
    sys.meta_path.insert(0, _SentModules(start["modules"]))
    importlib.import_module("cloudpickle")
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
                answer = _answer(channel)
                # A machine may have slept. The lease of the task limits this wait.
                while not _deliver(channel, answer):
                    channel.close()
                    channel = _connect(listener, keys)
                del answer
        channel.close()
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(EXIT_SECONDS_MAX)
