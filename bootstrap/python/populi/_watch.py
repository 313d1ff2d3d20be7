"""Tells whether a call may have written into its working directory.

The caller sends this file to the other machine.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import struct
import time
from collections.abc import Iterator
from typing import Any

# From inotify(7): modify, attrib, close_write, moved_from, moved_to, create and delete.
_CHANGES = 0x3CE
_IS_FOLDER, _OVERFLOW = 0x40000000, 0x4000
_EVENT = struct.Struct("iIII")
# The account has a limited number of watches, which its other programs need too.
_FOLDERS_MAX = 4096
_NEVER_DOWNLOADED = {"__pycache__", ".git", ".cache", "node_modules"}
# macOS asks its user before a program may list these folders, or writes there itself.
_OF_MACOS = {"Library", "Desktop", "Documents", "Downloads", "Pictures", "Movies", "Music"}
_NEVER_SEARCHED = _NEVER_DOWNLOADED | {"site-packages"}
_NEVER_SEARCHED |= _OF_MACOS if os.uname().sysname == "Darwin" else {"snap"}
_SEARCHED_ENTRIES_MAX = 50_000
# The times of files lag behind the clock by up to one tick of the kernel.
_TICK_SECONDS = 0.01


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


class StrayFiles:
    """Finds the first visible file that the calls of a pool without a folder have written."""

    def __init__(self) -> None:
        self._folder = os.getcwd()
        self._began = time.time()
        self._searched_seconds = 0.0
        self._activity = self._read_activity()
        self._is_reported = False

    def _read_activity(self) -> object:
        """Changes with each write to a disk. Where the system cannot tell, it always changes."""
        with contextlib.suppress(OSError), open("/proc/self/io", "rb", 0) as counters:
            return counters.read().partition(b"write_bytes")[2], os.stat(self._folder).st_mtime_ns
        return object()

    def _search(self) -> Iterator[str]:
        folders, entries = [self._folder], itertools.count()
        for folder in folders:
            with contextlib.suppress(OSError), os.scandir(folder) as inside:
                for one in inside:
                    if next(entries) > _SEARCHED_ENTRIES_MAX:
                        return
                    if one.name.startswith(".") or one.name in _NEVER_SEARCHED:
                        continue
                    if one.is_dir(follow_symlinks=False):
                        folders.append(one.path)
                    elif one.stat(follow_symlinks=False).st_ctime >= self._began - _TICK_SECONDS:
                        yield one.path

    def read(self) -> list[str]:
        now = time.time()
        # After their first second, searches take at most 2 % of the time.
        if self._is_reported or self._searched_seconds > 1 + (now - self._began) / 50:
            return []
        last, self._activity = self._activity, self._read_activity()
        if last == self._activity:
            return []
        found = list(itertools.islice(self._search(), 1))
        self._searched_seconds += time.time() - now
        self._is_reported = bool(found)
        return found
