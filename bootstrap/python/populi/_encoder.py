"""Turns a call into the message for one process, without what that process has already."""

from __future__ import annotations

import marshal
import weakref

from ._blocks import Frozen
from ._freezer import Call, Version
from ._worker import Doubts


class Encoder:
    """`_worker.Calls` reads the messages."""

    def __init__(self) -> None:
        self._versions: dict[int, weakref.ref[Version]] = {}
        # A process keeps the shared blocks of the last arguments.
        self._blocks: set[int] = set()

    def encode(self, call: Call, doubts: Doubts) -> list[bytes]:
        data: dict[int, bytes] = {}

        def numbers_of(frozen: Frozen) -> list[list[int]]:
            blocks = (one for part in frozen for one in part if one.number not in self._blocks)
            data.update((one.number, one.data) for one in blocks)
            return [[one.number for one in part] for part in frozen]

        unused = [number for number, version in self._versions.items() if version() is None]
        for number in unused:
            del self._versions[number]
        new = {}
        needed = list(call.versions)
        for version in needed:
            if version.number not in self._versions:
                self._versions[version.number] = weakref.ref(version)
                new[version.number] = numbers_of(version.frozen)
                needed += version.links
        arguments = numbers_of(call.frozen)
        self._blocks = {one.number for part in call.frozen for one in part if one.is_shared}
        header = {
            "blocks": list(data),
            "kept": self._blocks,
            "unused": unused,
            "versions": new,
            "bind": [(one.key, one.number, one.is_changed_in_place) for one in call.versions],
            "touched": call.touched,
            "arguments": arguments,
            "doubts": doubts,
        }
        return [marshal.dumps(header), *data.values()]
