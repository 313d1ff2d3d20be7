"""Finds the statements that the script has run between two calls.

`model = None` leaves no trace in a caller whose `model` is None, but it is meant for the processes.
"""

from __future__ import annotations

import ast
import builtins
import functools
import linecache
import re
import sys
import threading
from collections.abc import Callable, Iterator
from types import CodeType, FrameType, FunctionType, ModuleType
from typing import Any, NamedTuple

from ._script import namespace

_CACHED_SOURCES_MAX = 64
_SEEDING = re.compile(r"\bseed|_seed|set_default_dtype|set_grad_enabled|set_config|seterr")
_SETTER = re.compile(r"\.(set_|use|register|update|enable|disable|(basic|dict|file)Config)\w*$")
# Display options change no number, and the caller formats the results itself.
_DISPLAY = re.compile(
    r"[\w.]+\.(set_printoptions|set_eng_float_format|options\.display\."
    r"|set_option\(\{?'(display\.|max_|min_rows|precision|float_format|expand_frame|width))"
)
SEEDING = "(seeding)"
"""Stands for the generators and settings of libraries."""


class _Write(NamedTuple):
    name: str
    line: int
    is_certain: bool
    """It assigns the global, whenever the script gets past its line."""
    function: str
    loop: range
    """The lines of the outermost loop around it."""
    setting: str = ""
    """Such as `pd.set_option` or `config.RATE`, if it looks like one."""
    called: str = ""
    """The statement only calls a function of this name, whose own writes then count."""


def module_of(value: object) -> ModuleType | None:
    """The module that a global is, or in which it was defined."""
    if isinstance(value, type | FunctionType):
        value = sys.modules.get(value.__module__)
    return value if isinstance(value, ModuleType) else None


def _root_of(node: ast.expr) -> Iterator[str]:
    if isinstance(node, ast.Name):
        yield node.id
    elif isinstance(node, ast.Attribute | ast.Subscript):
        yield from _root_of(node.value)
    elif isinstance(node, ast.Tuple | ast.List):
        yield from (name for one in node.elts for name in _root_of(one))


def _locals_of(function: ast.AST) -> set[str]:
    nodes = list(ast.walk(function))
    names = {one.id for one in nodes if isinstance(one, ast.Name) and type(one.ctx) is ast.Store}
    names |= {one.arg for one in nodes if isinstance(one, ast.arg)}
    return names - {name for one in nodes if isinstance(one, ast.Global) for name in one.names}


def _calls_in(node: ast.AST) -> Iterator[ast.Call]:
    if isinstance(node, ast.Call):
        yield node
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.stmt | ast.Lambda):
            yield from _calls_in(child)


def _writes_below(parent: ast.AST, function: str, loop: range, is_plain: bool) -> Iterator[_Write]:
    for node in ast.iter_child_nodes(parent):
        line = getattr(node, "end_lineno", 0)
        for call in _calls_in(node) if isinstance(node, ast.stmt) else ():
            root, last = next(_root_of(call.func), ""), ast.unparse(call.func).rpartition(".")[2]
            yield _Write(root, call.end_lineno or line, False, function, loop, called=last)
            for name in _root_of(call.args[0]) if last == "setattr" and call.args else ():
                yield _Write(name, line, False, function, loop, f"setattr({name}, …)")
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            own, local = _writes_below(node, node.name, range(0), False), _locals_of(node)
            yield from (one for one in own if one.called or one.name not in local)
            if node.name in ("__init__", "__post_init__"):
                yield _Write("", line, False, function, range(0), called=node.name)
        elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                is_whole = not any(isinstance(one, ast.Load) for one in ast.walk(target))
                text = ast.unparse(target)
                setting = "" if is_whole or _DISPLAY.match(text) else text
                for name in _root_of(target):
                    yield _Write(name, line, is_plain and is_whole, function, loop, setting)
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            called = node.value.func
            names = [*_root_of(called)] if isinstance(called, ast.Attribute) else []
            text = ast.unparse(called)
            names += [SEEDING] if _SEEDING.search(text) else []
            is_setting = _SETTER.search(text) and not _DISPLAY.match(ast.unparse(node))
            setting = text if is_setting and SEEDING not in names else ""
            yield from (_Write(name, line, False, function, loop, setting) for name in names)
        elif isinstance(node, ast.For | ast.While):
            lines = loop or range(node.lineno, line + 1)
            yield _Write("(loop)", line, False, function, lines)
            yield from _writes_below(node, function, lines, False)
        elif not isinstance(node, ast.expr):
            is_main = isinstance(node, ast.If) and "__main__" in ast.unparse(node.test)
            runs = is_main or isinstance(node, ast.With)
            yield from _writes_below(node, function, loop, is_plain and runs)


@functools.lru_cache(_CACHED_SOURCES_MAX)
def _writes_in(source: str) -> list[_Write]:
    try:
        return list(_writes_below(ast.parse(source), "<module>", range(0), True))
    except (SyntaxError, ValueError):
        return []


def _writes_of(function: str, sources: list[str]) -> list[_Write]:
    """Those of its newest definition. Methods are known only by their names."""
    for source in reversed(sources):
        if f"def {function}(" in source or f"class {function}" in source:
            return [one for one in _writes_in(source) if one.function == function]
    return []


@functools.lru_cache(_CACHED_SOURCES_MAX)
def _source_of(filename: str) -> str:
    return "".join(linecache.getlines(filename))


def _between(source: str, function: str, last: int, now: int) -> list[_Write]:
    own = (one for one in _writes_in(source) if one.function == function)
    return [one for one in own if last < one.line < now or now in one.loop]


class Statements:
    def __init__(self, is_own: Callable[[object], bool]) -> None:
        """`is_own` tells the files of the project from those of libraries."""
        self._is_own = is_own
        self._cells: int | None = None
        # Where the script, or the newest cell, was at the last call.
        self._line = 0
        self.settings: dict[str, ModuleType] = {}
        """The settings that the script may have made so far, each with its module."""
        self.has_seeded = False
        self._lines: dict[CodeType, int] = {}

    def since_last_call(self) -> dict[str, bool]:
        """The globals that may have been written, each with whether it was certainly assigned."""
        # IPython's history of inputs.
        cells = namespace().get("_ih", ())
        is_first, known = (
            self._cells is None,
            1 if self._cells is None else self._cells or len(cells),
        )
        self._cells = len(cells)
        writes: list[_Write] = []
        for source in cells[known - 1 : -1]:
            writes += _between(source, "<module>", self._line, sys.maxsize)
            self._line = 0
        frame = sys._current_frames().get(threading.main_thread().ident or 0)
        top = None
        stack: list[FrameType] = []
        while frame is not None:
            stack += [frame] if frame.f_globals is namespace() else []
            frame = frame.f_back
        lines, self._lines = self._lines, {}
        # A function may have been called anew, if its caller has moved on or is in a loop.
        for one_frame in reversed(stack):
            code, line = one_frame.f_code, one_frame.f_lineno or 0
            source, last = _source_of(code.co_filename), lines.get(code, 0)
            if code.co_name != "<module>":
                writes += _between(source, code.co_name, last, line)
            elif top is None:
                top = cells[-1] if cells else source, line
            self._lines[code] = line
            if last != line or any(line in one.loop for one in _writes_in(source)):
                lines = {}
        if top is not None:
            writes += _between(top[0], "<module>", self._line, top[1])
            self._line = max(self._line, top[1])
        elif is_first:
            self._line = sys.maxsize
        # The statements of the functions that still run are counted above.
        running = {(id(namespace()), one.f_code.co_name) for one in stack}
        sources = cells or [_source_of(namespace().get("__file__", ""))]
        writes = list(self._follow(writes, namespace(), sources, running))
        self.has_seeded |= any(one.name == SEEDING for one in writes)
        writes.sort(key=lambda one: one.is_certain)
        return {} if is_first else {one.name: one.is_certain for one in writes}

    def _follow(
        self,
        writes: list[_Write],
        names: dict[str, Any],
        sources: list[str],
        seen: set[tuple[int, str]],
    ) -> Iterator[_Write]:
        """Replaces each call with the writes of its function, and notes the settings."""
        for write in writes:
            value = names.get(write.name, sys.modules.get(write.name))
            module = module_of(value)
            if not write.called:
                self.settings |= {write.setting: module} if write.setting and module else {}
                if names is namespace() or write.name == SEEDING:
                    yield write
                continue
            if write.name == "exec":
                self.settings["exec"] = builtins
            scope, texts = vars(module or module_of(type(value)) or builtins), sources
            if scope is not names and self._is_own(scope.get("__file__")):
                texts = [_source_of(scope["__file__"])]
            elif module is None or scope is names:
                scope = names
            else:
                continue
            if (key := (id(scope), write.called)) not in seen:
                seen.add(key)
                yield from self._follow(_writes_of(write.called, texts), scope, texts, seen)
