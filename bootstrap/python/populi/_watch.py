"""Tells whether a call may have written into its working directory.

The caller sends this file to the other machine.
"""

from __future__ import annotations

import contextlib
import os
import struct
from typing import Any

# From inotify(7): modify, attrib, close_write, moved_from, moved_to, create and delete.
_CHANGES = 0x3CE
_IS_FOLDER, _OVERFLOW = 0x40000000, 0x4000
_EVENT = struct.Struct("iIII")
# The account has a limited number of watches, which its other programs need too.
_FOLDERS_MAX = 4096
_NEVER_DOWNLOADED = {"__pycache__", ".git", ".cache", "node_modules"}


class Watch:
    """Saves a download after most calls. Without inotify, every call may have written."""

    def __init__(self, root: str) -> None:
        self._root = os.path.abspath(root)
        self._events = -1
        with contextlib.suppress(ImportError, OSError, AttributeError):
            import ctypes

            self._libc: Any = ctypes.CDLL(None)
            self._events = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
            self._add_folders()

    def _add_folders(self) -> None:
        for count, (folder, inside, files) in enumerate(os.walk(self._root)):
            is_environment = "pyvenv.cfg" in files and folder != self._root
            inside[:] = [] if is_environment else set(inside) - _NEVER_DOWNLOADED
            added = self._libc.inotify_add_watch(self._events, os.fsencode(folder), _CHANGES)
            if added < 0 or count == _FOLDERS_MAX:
                events, self._events = self._events, -1
                os.close(events)
                return

    def has_changed(self) -> bool:
        """Since the last question."""
        if self._events < 0:
            return True
        kinds = 0
        with contextlib.suppress(BlockingIOError):
            while data := os.read(self._events, 65536):
                at = 0
                while at < len(data):
                    _, kind, _, length = _EVENT.unpack_from(data, at)
                    at += _EVENT.size + length
                    if os.fsdecode(data[at - length : at].rstrip(b"\0")) not in _NEVER_DOWNLOADED:
                        kinds |= kind
        if kinds & (_IS_FOLDER | _OVERFLOW):
            self._add_folders()
        return kinds != 0


class NewNames:
    """Finds the first visible names that appear in the working directory."""

    def __init__(self) -> None:
        self._folder = os.getcwd()
        self._changed = 0
        self._known: set[str] | None = self._list_if_changed()

    def _list_if_changed(self) -> set[str]:
        with contextlib.suppress(OSError):
            last, self._changed = self._changed, os.stat(self._folder).st_mtime_ns
            if last != self._changed:
                return {name for name in os.listdir(self._folder) if not name.startswith(".")}
        return set()

    def read(self) -> list[str]:
        new = [] if self._known is None else sorted(self._list_if_changed() - self._known)
        self._known = None if new else self._known
        return [os.path.join(self._folder, name) for name in new]
