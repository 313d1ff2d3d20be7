"""Pickles a value without the variables of the script that it uses, and lists those instead."""

from __future__ import annotations

import builtins
import contextlib
import dataclasses
import dis
import enum
import functools
import io
import linecache
import marshal
import pickle
import re
import sys
import threading
import weakref
from collections.abc import Iterator
from types import CellType, CodeType, FunctionType, SimpleNamespace
from typing import Any, NamedTuple

import cloudpickle

from . import _script
from ._arrays import is_copied_view, reduce_array
from ._blocks import Blocks, Frozen

_CACHED_CODES_MAX = 16384
_LOCKS = (type(threading.Lock()), type(threading.RLock()))
# A later attribute must not change the pickles of all objects of its class.
_first_attributes: weakref.WeakKeyDictionary[type, tuple[str, ...]] = weakref.WeakKeyDictionary()


class Namespace:
    """The globals of a script. `%run` and profilers use others than those of `__main__`."""

    def __init__(self, names: dict[str, Any]) -> None:
        self.names = names
        is_main = names is _script.namespace()
        self.key = "__main__" if is_main else f"{names['__name__']} {id(names)}"

    def __reduce__(self) -> tuple[Any, ...]:
        return _script.namespace, (self.key,)


class Variable(NamedTuple):
    """A global of the script, or an attribute of one of its classes."""

    holder: Namespace | type
    name: str

    @property
    def key(self) -> str:
        if isinstance(self.holder, Namespace):
            return f"{self.holder.key}:{self.name}"
        return f"{self.holder.__qualname__}.{self.name}"

    def read(self) -> tuple[object, ...]:
        """Its value, or nothing."""
        names = self.holder.names if isinstance(self.holder, Namespace) else vars(self.holder)
        return (names[self.name],) if self.name in names else ()


def codes_in(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from codes_in(constant)


@functools.lru_cache(_CACHED_CODES_MAX)
def globals_of(
    code: CodeType, operations: str | tuple[str, ...] = ("_GLOBAL", "LOAD_NAME")
) -> list[str]:
    steps = (step for one in codes_in(code) for step in dis.get_instructions(one))
    return list({step.argval: None for step in steps if step.opname.endswith(operations)})


def texts_in(code: CodeType) -> list[str]:
    return [text for one in codes_in(code) for text in one.co_consts if isinstance(text, str)]


@functools.lru_cache(_CACHED_CODES_MAX)
def _needed_by(code: CodeType) -> list[str]:
    """pandas reads the global `limit` for `frame.query("size > @limit")`."""
    has_query = any({"query", "eval"} & set(one.co_names) for one in codes_in(code))
    return globals_of(code) + re.findall(r"@(\w+)", " ".join(texts_in(code)) if has_query else "")


@functools.lru_cache(_CACHED_CODES_MAX)
def _with_source(code: CodeType, filename: str) -> tuple[bytes, tuple[str, ...]]:
    last = max((line or 0 for one in codes_in(code) for *_, line in one.co_lines()), default=0)
    return marshal.dumps(code), tuple(linecache.getlines(filename)[code.co_firstlineno - 1 : last])


def is_script(names: dict[str, Any]) -> bool:
    return names.get("__name__") in ("__main__", *cloudpickle.list_registry_pickle_by_value())


def _is_script_class(kind: type) -> bool:
    if kind.__module__ != "__main__":
        return False
    first, *inner = kind.__qualname__.split(".")
    found = _script.namespace().get(first)
    for name in inner:
        found = getattr(found, name, None)
    return found is kind


def _variable_of(function: Any) -> Variable | None:
    if function.__module__ != "__main__":
        return None
    own = getattr(function, "__globals__", {})
    names = own if is_script(own) else _script.namespace()
    name = getattr(function, "__name__", None)
    if name is None or names.get(name) is not function:
        # A decorator may not pass the name on.
        name = next((name for name, one in names.copy().items() if one is function), None)
    return None if name is None else Variable(Namespace(names), name)


def _default_generator(value: object) -> tuple[str, str] | None:
    """`from random import randint` gives a method of the generator that `random.seed` seeds."""
    module = type(value).__module__
    name = {"random": "_inst", "numpy.random.mtrand": "_rand"}.get(module)
    return (module, name) if name and getattr(sys.modules[module], name, None) is value else None


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    def __init__(self, blocks: Blocks, is_call: bool = False) -> None:
        frozen: Frozen = [[]]
        file = SimpleNamespace(write=lambda data: frozen[0].extend(blocks.copy(data)))
        super().__init__(file, 5, lambda buffer: frozen.append(blocks.copy(buffer.raw())))
        self._blocks = blocks
        self.is_call = is_call
        self.frozen = frozen
        self.needs: list[Variable] = []
        self.filled_caches: list[str] = []
        self.has_copied_view = False
        self.modules: set[str] = set()
        """The modules that define its functions and classes."""
        self.kinds: set[type] = set()
        """The types of all objects, except the simplest."""
        self.definitions: list[type | FunctionType] = []
        """The classes and functions that cannot be imported."""

    @property
    def has_script_objects(self) -> bool:
        return any(kind.__module__ == "__main__" for kind in self.kinds)

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        self.kinds.add(kind)
        if kind is CodeType:
            return _script.make_code, _with_source(value, value.co_filename)
        if kind is CellType:
            # Unlike in cloudpickle, functions that share a cell do so after loading, too.
            try:
                return _script.make_cell, (), (value.cell_contents,), None, None, _script.fill_cell
            except ValueError:
                return _script.make_cell, ()
        if generator := _default_generator(value):
            return _script.imported, generator
        if kind is weakref.WeakKeyDictionary:
            # `functools.singledispatch` has one.
            return kind, (), None, None, iter(list(value.items()))
        if not self.is_call and (array := reduce_array(value, self._blocks.arrays)):
            return array
        self.has_copied_view |= not self.is_call and is_copied_view(value)
        if value is dataclasses.MISSING:
            return _script.imported, ("dataclasses", "MISSING")
        if kind in _LOCKS and not self.is_call:
            return _script.make_lock, (kind is _LOCKS[1],)
        if kind is io.TextIOWrapper and "+" in getattr(value, "mode", ""):
            raise pickle.PicklingError(f"cannot pickle {value.name}, which is open for writing")
        if kind is FunctionType or kind is _script.CACHED_FUNCTION:
            return self._reduce_function(value)
        return self._reduce_class(value) if issubclass(kind, type) else NotImplemented

    def _reduce_function(self, function: Any) -> Any:
        self.modules.add(function.__module__)
        variable = _variable_of(function)
        if variable is not None:
            self.needs.append(variable)
            if self.is_call and isinstance(variable.holder, Namespace):
                return _script.global_named, (variable.holder.key, variable.name)
        if not isinstance(function, FunctionType):
            if function.__module__ != "__main__" and "<" not in function.__qualname__:
                return NotImplemented
            self.filled_caches += [function.__qualname__] if function.cache_info().currsize else []
            return _script.make_cached, (function.__wrapped__, function.cache_parameters())
        reduced = super().reducer_override(function)
        if reduced is NotImplemented:
            return reduced
        self.definitions.append(function)
        make, (code, names, name, defaults, _), (attributes, slots), *rest = reduced
        slots["__closure__"] = None
        if is_script(function.__globals__):
            names, slots["__globals__"] = Namespace(function.__globals__), {}
            own = [
                one for one in _needed_by(code) if one in names.names or one not in vars(builtins)
            ]
            self.needs += [Variable(names, one) for one in own]
        return make, (code, names, name, defaults, function.__closure__), (attributes, slots), *rest

    def _reduce_class(self, kind: type) -> Any:
        self.modules.add(kind.__module__)
        if sys.version_info >= (3, 14) and kind.__module__ == "__main__":
            # They become an attribute when they are first read.
            with contextlib.suppress(Exception):
                _ = kind.__annotations__
        reduced = super().reducer_override(kind)
        if reduced is NotImplemented or len(reduced) == 2:
            return reduced
        make, args, (attributes, slots), *rest = reduced
        token = args[-2]
        _script.classes[token] = kind
        self.definitions.append(kind)
        # Pickling an instance adds this one.
        attributes.pop("__slotnames__", None)
        if "__slots__" in attributes and make.__name__ == "_make_skeleton_class":
            args[3]["__slots__"] = attributes["__slots__"]
        if issubclass(kind, enum.Enum):
            # With its aliases.
            args[3].update({name: one.value for name, one in kind.__members__.items()})
            attributes = {name: one for name, one in attributes.items() if name not in args[3]}
        public = tuple(one for one in vars(kind) if one in attributes and one[0] != "_")
        if _is_script_class(kind):
            public = _first_attributes.setdefault(kind, public)
            attributes |= dict.fromkeys(public)
            name = kind.__qualname__.partition(".")[0]
            self.needs.append(Variable(Namespace(_script.namespace()), name))
            self.needs += [Variable(kind, one) for one in attributes if one != "_abc_impl"]
            attributes = {"_abc_impl": attributes.get("_abc_impl")}
        return (
            _script.make_class,
            (token, kind.__qualname__, public, make, args),
            (attributes, slots),
            *rest,
        )
