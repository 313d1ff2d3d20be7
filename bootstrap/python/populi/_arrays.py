"""Pickles what NumPy and PyTorch leave out of a variable: shared memory, and gradients."""

from __future__ import annotations

import sys
import weakref
from collections.abc import MutableMapping
from typing import Any

from . import _script

# A slice brings a larger array along only if a variable has that too, or an overlapping slice.
_VIEWED_BYTES_MAX = 1024 * 1024
# More slices of one array count as overlapping, because each is compared with all others.
_SLICES_MAX = 256


class _Storage:
    """PyTorch wraps the same memory anew for each tensor. This stands for all those wrappers."""

    def __init__(self, storage: Any) -> None:
        self._storage = storage

    def __reduce__(self) -> Any:
        return self._storage.__reduce__()


_storages: weakref.WeakValueDictionary[object, _Storage] = weakref.WeakValueDictionary()
_slices: dict[int, weakref.WeakValueDictionary[int, Any]] = {}
"""Those that were pickled without their array, by its id."""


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


def _overlaps_another(array: Any) -> bool:
    key = id(array.base)
    if key not in _slices:
        _slices[key] = weakref.WeakValueDictionary()
        weakref.finalize(array.base, _slices.pop, key)
    others, shares = _slices[key], sys.modules["numpy"].shares_memory
    if id(array) in others:
        return False
    if len(others) == _SLICES_MAX or any(shares(array, one) for one in others.values()):
        return True
    others[id(array)] = array
    return False


def _reduce_slice(array: Any, whole: MutableMapping[int, Any]) -> tuple[Any, ...] | None:
    base = array.base
    if type(base) is not type(array):
        if array.nbytes > _VIEWED_BYTES_MAX:
            whole[id(array)] = array
        return None
    if not array.size or is_copied_view(array):
        return None
    if id(base) not in whole and base.nbytes > _VIEWED_BYTES_MAX:
        if base.nbytes > 2 * array.nbytes and not _overlaps_another(array):
            return None
        whole[id(base)] = base
    offset = array.ctypes.data - base.ctypes.data
    return type(array), (array.shape, array.dtype, base, offset, array.strides)


def is_copied_view(value: Any) -> bool:
    """Whether it is a view of an array whose layout in memory a pickle does not keep."""
    kind = getattr(sys.modules.get("numpy"), "ndarray", None)
    if type(value) is not kind or type(base := value.base) is not kind:
        return False
    return not (base.flags.forc and base.dtype.isnative and base.dtype.kind != "T")
