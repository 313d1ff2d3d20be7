"""The folder of a pool: one snapshot for all its processes, and a warning when it is outdated."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable

from ._node import Error, Json, Node

# A comparison scans the folder, and is followed by a pause that is this many times as long.
_PAUSE_FACTOR = 10


class Folder:
    def __init__(self, node: Node, request: Json, warn: Callable[[str], None]) -> None:
        """It writes the id of its snapshot into `request`."""
        self._node = node
        self._request = request
        self._warn = warn
        self._lock = threading.RLock()
        self._is_taken = False
        self._is_watched = False
        self._last_submit = 0.0
        self._next_comparison = 0.0
        self._timer: threading.Timer | None = None

    @property
    def snapshot(self) -> str | None:
        found: str | None = self._request["folder"].get("snapshot")
        return found

    def _ask(self, does: str) -> Json:
        body = {"does": does, "request": self._request, "untilUnixMs": self._last_submit * 1000}
        answer = self._node.call("POST /v1/snapshots", body)
        for warning in answer["warnings"]:
            self._warn(warning)
        return answer

    def on_submit(self) -> None:
        with self._lock:
            self._last_submit = time.time()
            pause = self._next_comparison - time.monotonic()
            if not self._is_taken:
                self._take()
            elif self._is_watched and self._timer is None and pause <= 0:
                self._compare()
            elif self._is_watched and self._timer is None:
                self._timer = threading.Timer(pause, self._compare)
                self._timer.daemon = True
                self._timer.start()

    def _take(self) -> None:
        folder = self._request["folder"]
        folder["snapshot"] = self._node.across_restart(lambda: self._ask("take"))["id"]
        self._is_watched = not folder.get("followsEdits")
        self._is_taken = True

    def replace(self, expired: str | None) -> None:
        with self._lock:
            if expired == self.snapshot:
                self._warn("the pool was unused for a day, and takes the folder as it is now")
                self._take()

    def _compare(self) -> None:
        with self._lock, contextlib.suppress(Error):
            self._timer = None
            began = time.monotonic()
            self._ask("compare")
            self._next_comparison = began + _PAUSE_FACTOR * (time.monotonic() - began)

    def release(self) -> None:
        with self._lock, contextlib.suppress(Error):
            if self._timer is not None:
                self._timer.cancel()
                self._compare()
            if self._is_taken and self.snapshot is not None:
                self._is_taken = False
                self._ask("release")
