"""Pickles what NumPy and PyTorch leave out of a variable: shared memory, and gradients."""

from __future__ import annotations

import sys
import weakref
from collections.abc import MutableMapping
from typing import Any

from . import _script

# A slice brings its array along up to this size, and otherwise only if a variable has that too.
_VIEWED_BYTES_MAX = 1024 * 1024


class _Storage:
    """PyTorch wraps the same memory anew for each tensor. This stands for all those wrappers."""

    def __init__(self, storage: Any) -> None:
        self._storage = storage

    def __reduce__(self) -> Any:
        return self._storage.__reduce__()


_storages: weakref.WeakValueDictionary[object, _Storage] = weakref.WeakValueDictionary()


def reduce_array(value: Any, whole: MutableMapping[int, Any]) -> tuple[Any, ...] | None:
    kind = type(value)
    if kind is getattr(sys.modules.get("numpy"), "ndarray", None):
        return _reduce_slice(value, whole)
    if (kind.__module__, kind.__name__) == ("torch.storage", "TypedStorage"):
        key = value._cdata, value.dtype
        return _script.same, (_storages.setdefault(key, _Storage(value)),)
    if is_tensor(kind) and value.is_leaf and value.grad is not None:
        return _script.with_gradient, (*value.__reduce_ex__(5), value.grad)
    return None


def is_tensor(kind: type) -> bool:
    return kind.__name__ in ("Tensor", "Parameter") and kind.__module__.startswith("torch")


def _reduce_slice(array: Any, whole: MutableMapping[int, Any]) -> tuple[Any, ...] | None:
    base = array.base
    if type(base) is not type(array):
        if array.nbytes > _VIEWED_BYTES_MAX:
            whole[id(array)] = array
        return None
    is_cheap = id(base) in whole or base.nbytes <= max(_VIEWED_BYTES_MAX, 2 * array.nbytes)
    if not is_cheap or not array.size or base.dtype.kind not in "biufc" or not base.flags.forc:
        return None
    offset = array.ctypes.data - base.ctypes.data
    return type(array), (array.shape, array.dtype, base, offset, array.strides)
