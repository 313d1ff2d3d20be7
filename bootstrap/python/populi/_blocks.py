"""Copies of pickles, in blocks that all calls with the same data share."""

from __future__ import annotations

import itertools
import weakref
from typing import Any

_BLOCK_BYTES_MAX = 4 * 1024 * 1024
# Smaller blocks are copied sooner than they are looked up.
SHARED_BYTES_MIN = 32 * 1024
_SAMPLES = 256

numbers = itertools.count()


class Block:
    __slots__ = ("__weakref__", "data", "is_shared", "number")

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.number = next(numbers)
        self.is_shared = False

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Block) and self.data == other.data


Frozen = list[list[Block]]
"""The blocks of a pickle, and those of each of its arrays."""


class Blocks:
    def __init__(self) -> None:
        self._known: weakref.WeakValueDictionary[object, Block] = weakref.WeakValueDictionary()
        self.arrays: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
        """The arrays that variables have as a whole, by their ids."""
        self.copied_bytes = 0
        """All that were ever copied into blocks that can be shared."""

    def copy(self, data: Any) -> list[Block]:
        view = memoryview(data).cast("B") if len(data) else memoryview(b"")
        starts = range(0, len(view), _BLOCK_BYTES_MAX)
        return [self._share(at, view[at : at + _BLOCK_BYTES_MAX]) for at in starts]

    def _share(self, position: int, view: memoryview) -> Block:
        if len(view) < SHARED_BYTES_MIN:
            return Block(bytes(view))
        # A sample finds the candidate, because comparing is ten times faster than hashing.
        key = position, len(view), bytes(view[:: len(view) // _SAMPLES | 1])
        block = self._known.get(key)
        if block is not None and block.data.startswith(view):
            block.is_shared = True
            return block
        self._known[key] = block = Block(bytes(view))
        self.copied_bytes += len(view)
        return block
