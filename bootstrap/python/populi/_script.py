"""The caller's script as it lives in a process: its globals, its classes and its source lines.

The caller sends this file to the other machine. `_freezer` makes what it loads.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import io
import linecache
import marshal
import pickle
import sys
import threading
import weakref
import zlib
from collections.abc import Callable, Sequence
from types import CellType, FunctionType, ModuleType
from typing import Any

import cloudpickle

Parts = Sequence[bytes | bytearray | memoryview]
"""A pickle, followed by the memory of its arrays."""

CACHED_FUNCTION = type(functools.cache(len))
IMMUTABLE = {str, bytes, int, float, bool, type(None), tuple, frozenset, pickle.PickleBuffer}

classes: weakref.WeakValueDictionary[str, type] = weakref.WeakValueDictionary()
"""The caller's classes that cannot be imported, by cloudpickle's id. Both sides have this table."""
_namespaces: dict[str, dict[str, Any]] = {}


def namespace(key: str = "__main__") -> dict[str, Any]:
    if key == "__main__":
        return vars(sys.modules["__main__"])
    return _namespaces.setdefault(key, {"__name__": key.partition(" ")[0]})


def global_named(key: str, name: str) -> Any:
    return namespace(key)[name]


def imported(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)


def class_with(token: str) -> type:
    return classes[token]


def make_class(
    token: str, qualname: str, names: Sequence[str], make: Callable[..., type], args: Sequence[Any]
) -> type:
    """The script's hooks for new classes have run at the caller, and must not run again."""
    if (known := classes.get(token)) is not None:
        return known
    with contextlib.ExitStack() as restore:
        for other in list(classes.values()):
            hooks = ["__new__", "__init__"] if issubclass(other, type) else ["__init_subclass__"]
            for name in vars(other).keys() & hooks:
                restore.callback(setattr, other, name, vars(other)[name])
                delattr(other, name)
        classes[token] = made = make(*args)
    made.__qualname__ = qualname
    # The attributes arrive in any order, and `vars` shows that of their first assignments.
    for name in names:
        setattr(made, name, None)
    return made


def make_code(data: bytes, source: Sequence[str]) -> Any:
    code = marshal.loads(data)
    name, first = code.co_filename, code.co_firstlineno - 1
    known: Any = linecache.cache.get(name, ())
    lines = known[2] if len(known) == 4 else []
    lines += ["\n"] * (first - len(lines))
    lines[first : first + len(source)] = source
    linecache.cache[name] = (0, None, lines, name)
    return code


def make_cell() -> CellType:
    return CellType()


def fill_cell(cell: CellType, state: tuple[object]) -> None:
    (cell.cell_contents,) = state


def make_cached(function: Callable[..., object], parameters: dict[str, Any]) -> object:
    return functools.lru_cache(**parameters)(function)


def same(value: object) -> object:
    return value


def with_gradient(make: Callable[..., Any], args: Sequence[object], gradient: object) -> object:
    tensor = make(*args)
    tensor.grad = gradient
    return tensor


def make_lock(is_reentrant: bool) -> object:
    return threading.RLock() if is_reentrant else threading.Lock()


def run_chunk(function: Callable[..., object], chunk: list[tuple[object, ...]]) -> list[object]:
    return [function(*args) for args in chunk]


def initialize(initializer: Callable[..., object], *args: object) -> None:
    """Drops its result, which may be a model."""
    initializer(*args)


class Unpickler(pickle.Unpickler):
    def __init__(self, parts: Parts, link: Callable[[int, int], object] | None = None) -> None:
        super().__init__(io.BytesIO(parts[0]), buffers=parts[1:])
        self._link = link

    def find_class(self, module: str, name: str) -> Any:
        # This file has another name on each side.
        is_own = module in ("populi._script", "populi_sent._script")
        return globals()[name] if is_own else super().find_class(module, name)

    def persistent_load(self, pid: Any) -> object:
        assert self._link is not None
        return self._link(*pid)


class _ResultPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Only names the caller's classes. Their copies would overwrite them there."""

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, type):
            for token, known in classes.items():
                if known is value:
                    return class_with, (token,)
        return super().reducer_override(value)


def dump(value: object) -> Parts:
    file = io.BytesIO()
    buffers: list[pickle.PickleBuffer] = []
    _ResultPickler(file, 5, buffers.append).dump(value)
    return [file.getbuffer(), *(buffer.raw() for buffer in buffers)]


def _checksum(value: object) -> list[int] | None:
    if isinstance(value, FunctionType | ModuleType | classmethod | staticmethod | property):
        return None
    if isinstance(value, CACHED_FUNCTION):
        return [value.cache_info().currsize]
    try:
        return [zlib.crc32(part) for part in dump(value)]
    except Exception:
        return None


class Script:
    """Keeps each variable, with what calls have done to it, until the caller changes its own."""

    def __init__(self) -> None:
        self.unloaded: dict[int, Parts] = {}
        """The versions of variables, by their numbers."""
        self._loaded: dict[int, tuple[Any, dict[int, object]]] = {}
        self._warned: set[str] = set()
        self._bound: dict[str, tuple[int, list[int] | None]] = {}

    def forget(self, number: int) -> None:
        self.unloaded.pop(number, None)
        self._loaded.pop(number, None)

    def _load(self, number: int) -> tuple[Any, dict[int, object]]:
        if number not in self._loaded:
            reader: Any = Unpickler(self.unloaded[number], lambda of, at: self._load(of)[1][at])
            value = reader.load()
            parts = {at: x for at, x in reader.memo.copy().items() if type(x) not in IMMUTABLE}
            self._loaded[number] = value, parts
            del self.unloaded[number]
        return self._loaded[number]

    def check_reset(self, key: str) -> str | None:
        number, checksum = self._bound[key]
        names, name, *_ = self._load(number)[0]
        if key in self._warned or checksum == _checksum(names.get(name)):
            return None
        self._warned.add(key)
        return (
            f"`{name}` is unchanged in this program, so the process keeps what calls have made of "
            "it; to reset it, assign a new object, or reset it in the call"
        )

    def bind(self, key: str, number: int, is_changed_in_place: bool) -> str | None:
        """Returns a warning if this overwrites changes that calls have made."""
        before, checksum = self._bound.get(key, (None, None))
        if before == number:
            return None
        holder, name, *value = self._load(number)[0]
        is_class = isinstance(holder, type)
        names = vars(holder) if is_class else holder
        is_lost = is_changed_in_place and checksum and checksum != _checksum(names.get(name))
        if is_class and value:
            setattr(holder, name, *value)
        elif is_class and name in names:
            delattr(holder, name)
        # A name that the process has made before the caller sent it, as with `globals()`, stays.
        elif not is_class and (before is not None or name not in names):
            names.pop(name, None)
            names.update(zip([name], value, strict=False))
        self._bound[key] = number, _checksum(names.get(name))
        if not is_lost:
            return None
        return (
            f"this program and a process have both changed `{name}`, and the changes of the "
            "process are lost; give each a variable of its own"
        )
