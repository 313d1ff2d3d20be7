"""Finds the state of this program that a process cannot get, and warns of it."""

from __future__ import annotations

import ast
import contextlib
import dis
import logging
import operator
import os
import re
import sys
import sysconfig
from collections.abc import Callable, Iterator
from importlib.util import decode_source
from pathlib import Path, PurePath
from types import CodeType, FunctionType, ModuleType
from typing import Any

from ._arrays import is_tensor
from ._freezer import Call, is_singleton, mutable_in
from ._node import Json
from ._pickler import Pickler, codes_in, globals_of, is_script, texts_in
from ._script import namespace
from ._statements import module_of
from ._worker import Doubts, is_literal

_LIBRARIES = (sysconfig.get_path("stdlib"), os.path.dirname(__file__))
# Paths are looked for in pickles up to this size.
_SEARCHED_BYTES_MAX = 1024 * 1024
_FILE_FUNCTIONS = {"open", "Path", "glob", "listdir", "walk", "exists", "save", "savefig", "to_csv"}


def _is_own(file: object, roots: list[str]) -> bool:
    if not isinstance(file, str):
        return False
    is_near = file.startswith((os.getcwd() + "/", os.path.abspath(sys.path[0]) + "/", *roots))
    is_installed = "-packages/" in file or file.startswith(_LIBRARIES)
    return file.endswith(".py") and is_near and not is_installed


def _codes_of(names: dict[str, Any]) -> list[CodeType]:
    """The functions and methods of a module."""
    values = list(names.values())
    values += [one for kind in values if isinstance(kind, type) for one in vars(kind).values()]
    codes = (one.__code__ for one in values if type(one) is FunctionType)
    return [one for one in codes if one.co_filename == names["__file__"]]


def _is_outdated(names: dict[str, Any], tree: ast.Module) -> bool:
    """Whether a function or method differs from its source. pytest rewrites those of tests."""
    current = set(codes_in(compile(tree, names["__file__"], "exec", dont_inherit=True)))
    return "@pytest_ar" not in names and any(one not in current for one in _codes_of(names))


def _iterates(code: CodeType, name: str) -> bool:
    for one in codes_in(code):
        steps = list(dis.get_instructions(one))
        for before, step, after in zip([steps[0], *steps], steps, steps[1:], strict=False):
            is_listed = before.argval in ("list", "tuple", "enumerate", "zip", "iter", "join")
            is_looped = after.opname in ("GET_ITER", "LIST_EXTEND")
            if step.argval == name and (is_listed or is_looped):
                return True
    return False


def _literals_in(body: list[ast.stmt]) -> dict[str, object]:
    """The plain values that a module assigns to its names, its classes and their instances."""
    found: dict[str, object] = {}
    for node in body:
        if isinstance(node, ast.ClassDef):
            found |= {f"{node.name}.{name}": one for name, one in _literals_in(node.body).items()}
        elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
            name = ast.unparse(node.targets[0] if isinstance(node, ast.Assign) else node.target)
            with contextlib.suppress(ValueError, TypeError):
                found[name] = ast.literal_eval(node.value)
            if isinstance(node.value, ast.Call):
                kind = ast.unparse(node.value.func) + "."
                fields = {k.removeprefix(kind): v for k, v in found.items() if k.startswith(kind)}
                for keyword in node.value.keywords:
                    with contextlib.suppress(ValueError, TypeError):
                        fields[f"{keyword.arg}"] = ast.literal_eval(keyword.value)
                found |= {f"{name}.{field}": one for field, one in fields.items()}
                found |= {name: fields} if kind == "dict." else {}
    return found


class Differences:
    def __init__(self, request: Json, warn: Callable[[str], None]) -> None:
        self._root: str | None = (request.get("folder") or {}).get("path")
        self._roots = [f"{self._root}/"] if self._root else []
        self._runs_in_home = self._root is None and not request.get("cwd")
        self._cwd = os.getcwd()
        self._warn = warn
        self._variables: set[str] = set()
        self._paths: set[str] = set()
        self._literals: dict[str, dict[str, object]] = {}
        # The sentinels of the project's modules, and the globals that their functions use.
        self._module_state: list[tuple[str, str]] = []
        self._modules: set[str] = set()
        self._module_count = 0

    def inspect(self, pickler: Pickler) -> None:
        for function in pickler.definitions:
            if isinstance(function, FunctionType):
                self._inspect_function(function)
        if not pickler.is_call:
            self._inspect_module_state(pickler)
        if any(kind.__module__ == "optuna.storages._in_memory" for kind in pickler.kinds):
            self._warn(
                "the call gets a copy of the Optuna study, so what it suggests or reports is "
                "lost; call trial.suggest_… here, and submit the values"
            )
        for name in pickler.filled_caches:
            self._warn(f"the cache of {name} is not sent, so each process computes its values anew")
        if pickler.has_copied_view:
            self._warn("a global view of an array arrives as a copy; slice the array in the call")
        if any(map(is_tensor, pickler.kinds)):
            tensors = (one for _, one in pickler.memo.copy().values() if is_tensor(type(one)))
            if any(one.grad_fn is not None for one in tensors):
                self._warn("a tensor is sent without its autograd graph; compute it in the call")
        size = sum(len(block.data) for block in pickler.frozen[0])
        if self._root is None or size > _SEARCHED_BYTES_MAX:
            return
        paths = (f"{x}/" for _, x in pickler.memo.copy().values() if isinstance(x, str | PurePath))
        if any(path.startswith(f"{self._root}/") and path[-4:] != ".py/" for path in paths):
            self._warn(
                f"a call names {self._root}, but its copy has another path; use relative ones"
            )

    def _inspect_module_state(self, pickler: Pickler) -> None:
        """After `from config import SETTINGS`, one object here becomes two in a process."""
        self._read_new_modules()
        copied = mutable_in(pickler) if self._module_state else {}
        for module, name in self._module_state:
            value = getattr(sys.modules.get(module), name, None)
            is_shared = issubclass(type(value), logging.Logger | FunctionType)
            if id(value) in copied and not is_shared and not is_singleton(value):
                self._warn(
                    f"a call gets a copy of `{name}`, apart from the one in {module}; "
                    f"write `{module}.{name}` in the call"
                )

    def _inspect_function(self, function: FunctionType) -> None:
        code, names = function.__code__, function.__globals__
        used = set(globals_of(code))
        if is_script(names):
            self._inspect_script_code(code, names)
        elif _is_own(names.get("__file__"), self._roots):
            others = [one.__code__ for one in names.values() if isinstance(one, FunctionType)]
            assigned = {name for one in [code, *others] for name in globals_of(one, "STORE_GLOBAL")}
            for name in used & assigned:
                self._warn(
                    f"{function.__qualname__} gets a copy of `{name}` with each call; define it "
                    f"at the top of {names['__name__']} to use that of its process"
                )
        for one in codes_in(code):
            if "environ" in one.co_names or "getenv" in one.co_names:
                self._variables |= {text for text in one.co_consts if isinstance(text, str)}

    def _inspect_script_code(self, code: CodeType, names: dict[str, Any]) -> None:
        used = set(globals_of(code))
        words = {name for one in codes_in(code) for name in one.co_names}
        searching = used & {"globals", "eval", "exec"} - names.keys() | words & {"__subclasses__"}
        for name in searching | ({"sys.modules"} if {"sys", "modules"} <= words else set()):
            self._warn(f"`{name}` in a call finds only the globals that its functions name")
        for name in used:
            if isinstance(names.get(name), set | frozenset) and _iterates(code, name):
                self._warn(f"the set `{name}` may have another order in a process; use sorted()")
        if "hash" in used and code.co_name != "__hash__" and "PYTHONHASHSEED" not in os.environ:
            self._warn(
                "hash() of a text differs in a process; use zlib.crc32, or set PYTHONHASHSEED"
            )
        for text in texts_in(code) if self._runs_in_home and words & _FILE_FUNCTIONS else ():
            if os.path.exists(text.partition("/")[0]) or text.startswith("*"):
                self._warn(f"{text} in a call is not in your folder without Executor(files=True)")
            elif not text.startswith("/"):
                self._paths.add(text)

    def _modules_of(self, work: Call | None) -> set[str]:
        """The modules that it uses. Those of the project pass on what they import."""
        keys = [one.key for one in work.versions] if work else []
        values = [namespace().get(key.removeprefix("__main__:")) for key in keys]
        names = {*filter(None, work.modules)} if work else set()
        followed: set[str] = set()
        while True:
            names |= {one.__name__ for one in map(module_of, values) if one}
            names |= {"logging" for one in values if issubclass(type(one), logging.Logger)}
            own = {one for one in names - followed if one in self._literals and one in sys.modules}
            if not own:
                return names
            followed |= own
            values = [one for name in own for one in vars(sys.modules[name]).copy().values()]

    def inspect_seeding(self, call: Call, initializer: Call | None) -> None:
        """The script has set a seed, which may be that of a generator in a module."""
        for module, name in self._module_state:
            kind = type(getattr(sys.modules.get(module), name, None))
            if kind.__name__ not in ("Random", "RandomState", "Generator"):
                continue
            if module in self._modules_of(call) - self._modules_of(initializer):
                self._warn(f"a seed here does not reach `{module}.{name}`; seed it in the call")

    def inspect_settings(
        self, settings: dict[str, ModuleType], call: Call, initializer: Call | None
    ) -> None:
        """An initializer that uses the same package is trusted to make the setting again."""

        def packages(work: Call | None) -> set[str]:
            return {name.partition(".")[0] for name in self._modules_of(work)}

        for setting, module in settings.copy().items():
            name, package = module.__name__, module.__name__.partition(".")[0]
            is_doubted = setting.partition(".")[2] in self._literals.get(name, ())
            if is_doubted or name in ("os", "sys") or is_script(vars(module)):
                continue
            is_used = name in self._literals or setting == "exec" or package in packages(call)
            if is_used and package not in packages(initializer):
                self._warn(f"`{setting}` here does not reach the processes; use an initializer")

    def is_own(self, file: object) -> bool:
        return _is_own(file, self._roots)

    def doubts(self) -> Doubts:
        """Only the process can tell whether these matter: an initializer may have set them."""
        if self._root is not None and os.getcwd() != self._cwd:
            self._warn(f"calls still run in the copy of {self._cwd}; make a new pool after chdir")
        self._read_new_modules()
        variables = [name for name in self._variables.copy() if name in os.environ]
        paths = list(self._paths) if self._runs_in_home else None
        return variables, list(self._changed_literals()), paths

    def _read_new_modules(self) -> None:
        if len(sys.modules) != self._module_count:
            modules = sys.modules.copy()
            for name in modules.keys() - self._modules:
                with contextlib.suppress(OSError, SyntaxError, ValueError, AttributeError):
                    # This does not make a lazy module load itself.
                    self._read_module(name, object.__getattribute__(modules[name], "__dict__"))
            self._modules, self._module_count = set(modules), len(modules)

    def _read_module(self, name: str, names: dict[str, Any]) -> None:
        if is_script(names) or not _is_own(names.get("__file__"), self._roots):
            return
        source = decode_source(Path(names["__file__"]).read_bytes())
        tree = ast.parse(source)
        if _is_outdated(names, tree):
            self._warn(
                f"the module {name} was edited after its import, and calls get the new version"
            )
        used = {one for code in _codes_of(names) for one in globals_of(code)}
        used |= {one for one, value in names.items() if type(value) is object}
        self._module_state += [(name, one) for one in sorted(used & names.keys())]
        self._literals[name] = _literals_in(tree.body)
        self._variables |= set(
            re.findall(r"""(?:environ(?:\[|\.get\()|getenv\()["'](\w+)""", source)
        )

    def _changed_literals(self) -> Iterator[tuple[str, str, object]]:
        for module, literals in self._literals.copy().items():
            for name, literal in literals.items():
                with contextlib.suppress(Exception):
                    if not is_literal(operator.attrgetter(name)(sys.modules[module]), literal):
                        yield module, name, literal
