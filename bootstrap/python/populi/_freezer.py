"""Freezes a call at `submit`: its arguments, and each variable of the script that it uses.

A variable gets a new version only when the caller has changed it, so a process keeps what calls
have done to the others. An object that several variables share is in the version that had it
first, and the others link to it, as an optimizer does to the weights of a model.
"""

from __future__ import annotations

import enum
import operator
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from ._blocks import SHARED_BYTES_MIN, Blocks, Frozen, numbers
from ._pickler import Pickler, Variable
from ._script import IMMUTABLE


@dataclass(eq=False)
class Version:
    key: str
    frozen: Frozen
    links: set[Version]
    is_changed_in_place: bool
    number: int = field(default_factory=numbers.__next__)


@dataclass
class Call:
    frozen: Frozen
    versions: list[Version]
    """In the order in which they are loaded."""
    definitions: object
    """Keeps alive the classes that a result may name."""
    own_bytes: int
    """The memory that it shares with no earlier call."""
    touched: list[str]
    """Variables that are unchanged here, although the script may have reset them."""
    modules: set[str]


_Place = tuple[object, Version, int]
"""An object, with the version that has it and its index in the memo of that pickle."""


@dataclass
class _Newest:
    variable: Variable
    value: tuple[object, ...]
    unlinked: Frozen
    version: Version
    objects: dict[int, _Place]


Checked = dict[str, Pickler]
"""The variables whose newest versions are known to be current."""


class _LinkingPickler(Pickler):
    def __init__(self, blocks: Blocks, shared: dict[int, _Place]) -> None:
        super().__init__(blocks)
        self._shared = shared

    def persistent_id(self, value: object) -> tuple[int, int] | None:
        place = self._shared.get(id(value))
        return place and (place[1].number, place[2])


def mutable_in(pickler: Pickler) -> dict[int, tuple[int, Any]]:
    copied = {id(one) for one in pickler.definitions}

    def can_change(kind: type) -> bool:
        if kind in IMMUTABLE or issubclass(
            kind, type | ModuleType | enum.Enum | BuiltinFunctionType
        ):
            return False
        return kind.__hash__ in (None, object.__hash__) or kind.__dictoffset__ != 0

    memo = pickler.memo.copy()
    kinds = set(filter(can_change, {type(value) for _, value in memo.values()}))
    return {
        key: (at, value)
        for key, (at, value) in memo.items()
        if type(value) in kinds and (type(value) is not FunctionType or key in copied)
    }


def is_singleton(value: object) -> bool:
    """Such as `torch.float32`, which is pickled as its name and ties no variables together."""
    try:
        return not hasattr(value, "__len__") and isinstance(value.__reduce_ex__(5), str)
    except Exception:
        return False


class Freezer:
    def __init__(self, inspect: Callable[[Pickler], None]) -> None:
        """`inspect` sees each call, and each new version."""
        self._inspect = inspect
        self._blocks = Blocks()
        self._newest: dict[str, _Newest] = {}
        self._written: dict[str, bool] = {}
        self._lock = threading.RLock()

    def freeze(self, call: object, checked: Checked | None = None) -> Call:
        checked = {} if checked is None else checked
        with self._lock:
            before = self._blocks.copied_bytes
            pickler = Pickler(self._blocks, is_call=True)
            pickler.dump(call)
            self._inspect(pickler)
            try:
                keys = self._update(pickler.needs, checked)
            except BaseException:
                checked.clear()
                raise
            versions = [self._newest[key].version for key in keys]
            sizes = (len(block.data) for part in pickler.frozen for block in part)
            small = sum(size for size in sizes if size < SHARED_BYTES_MIN)
            own_bytes = self._blocks.copied_bytes - before + small
            classes = [one for one in pickler.definitions if isinstance(one, type)]
            touched = [key for key in keys if self._written.pop(key, None) is not None]
            return Call(pickler.frozen, versions, classes, own_bytes, touched, pickler.modules)

    def note_writes(self, names: dict[str, bool]) -> None:
        """Takes those of `Statements`."""
        with self._lock:
            for name, is_certain in names.items():
                if (key := f"__main__:{name}") in self._newest:
                    self._written[key] = is_certain or self._written.get(key, False)

    def clear(self) -> None:
        with self._lock:
            self._newest.clear()

    def _update(
        self, needs: list[Variable], checked: Checked, is_repeated: bool = False
    ) -> list[str]:
        """Returns the keys of these variables and of all that they need."""
        changed: dict[str, Variable] = {}
        arrays = len(self._blocks.arrays)
        keys = self._walk(needs, checked, changed)
        if len(self._blocks.arrays) > arrays and not is_repeated:
            # Slices of these arrays may have been copied before they were found.
            checked.clear()
            return self._update(needs, checked, is_repeated=True)
        objects = {key: mutable_in(checked[key]) for key in changed}
        current = {key: one for key, one in self._newest.items() if changed and key not in changed}
        for key in (key for key in keys if key in changed):
            shared: dict[int, _Place] = {}
            for other, newest in current.items():
                common = newest.objects.keys() & objects[key].keys()
                found = {at: newest.objects[at] for at in common}
                found = {at: one for at, one in found.items() if not is_singleton(one[0])}
                if found and other not in checked:
                    # The call may not use it, but a link brings it along, with its classes.
                    for one in changed:
                        del checked[one]
                    return self._update([newest.variable, *needs], checked)
                shared |= found
            current[key] = self._add(changed[key], checked[key], objects[key], shared)
        return keys

    def _walk(
        self, needs: Iterable[Variable], checked: Checked, changed: dict[str, Variable]
    ) -> list[str]:
        keys: list[str] = []
        seen: set[str] = set()
        stack = [("", iter(needs))]
        while stack:
            variable = next(stack[-1][1], None)
            if variable is None:
                keys.append(stack.pop()[0])
            elif (key := variable.key) not in seen:
                seen.add(key)
                if key not in checked:
                    checked[key] = self._pickle(variable, Pickler(self._blocks))
                    if not self._is_current(variable, checked[key].frozen):
                        changed[key] = variable
                links = [] if key in changed else self._newest[key].version.links
                linked = [self._newest[one.key].variable for one in links]
                stack.append((key, iter(linked + checked[key].needs)))
        # Loading an object can call methods of its class, such as `__hash__`.
        return sorted(keys[:-1], key=lambda key: checked[key].has_script_objects)

    def _pickle(self, variable: Variable, pickler: Pickler) -> Pickler:
        try:
            pickler.dump((*variable, *variable.read()))
        except Exception as error:
            note = f"the call uses `{variable.name}`; an initializer can make it in each process"
            vars(error).setdefault("__notes__", []).append(note)
            raise
        return pickler

    def _is_current(self, variable: Variable, frozen: Frozen) -> bool:
        """An assignment counts even with an equal value, as in `results = []`."""
        newest = self._newest.get(variable.key)
        return newest is not None and newest.unlinked == frozen and self._is_same_object(variable)

    def _is_same_object(self, variable: Variable) -> bool:
        newest, value = self._newest.get(variable.key), variable.read()
        if newest is None or len(newest.value) != len(value) or self._written.get(variable.key):
            return False
        # A class that is defined again has the keys of the old one, and may share its constants.
        if isinstance(variable.holder, type) and variable.holder is not newest.variable.holder:
            return False
        return all(map(operator.is_, newest.value, value))

    def _add(
        self,
        variable: Variable,
        pickler: Pickler,
        objects: dict[int, tuple[int, Any]],
        shared: dict[int, _Place],
    ) -> _Newest:
        self._inspect(pickler)
        unlinked = pickler.frozen
        if shared:
            pickler = self._pickle(variable, _LinkingPickler(self._blocks, shared))
            objects = mutable_in(pickler)
        links = {version for _, version, _ in shared.values()}
        version = Version(variable.key, pickler.frozen, links, self._is_same_object(variable))
        self._written.pop(variable.key, None)
        places = shared | {key: (value, version, at) for key, (at, value) in objects.items()}
        self._newest[variable.key] = _Newest(variable, variable.read(), unlinked, version, places)
        return self._newest[variable.key]
