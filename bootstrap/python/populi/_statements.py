"""Finds the statements that the script has run between two calls.

`model = None` leaves no trace in a caller whose `model` is None, but it is meant for the processes.
"""

from __future__ import annotations

import ast
import functools
import linecache
import re
import sys
import threading
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import NamedTuple

from ._script import namespace

_CACHED_SOURCES_MAX = 64
_SEEDING = re.compile(r"\bseed|_seed|set_default_dtype|set_grad_enabled|set_config|seterr")
_SETTER = re.compile(r"\.(set_|use|register|update|enable|disable)\w*$")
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


def _root_of(node: ast.expr) -> Iterator[str]:
    if isinstance(node, ast.Name):
        yield node.id
    elif isinstance(node, ast.Attribute | ast.Subscript):
        yield from _root_of(node.value)
    elif isinstance(node, ast.Tuple | ast.List):
        yield from (name for one in node.elts for name in _root_of(one))


def _writes_below(parent: ast.AST, function: str, loop: range, is_plain: bool) -> Iterator[_Write]:
    for node in ast.iter_child_nodes(parent):
        line = getattr(node, "end_lineno", 0)
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield from _writes_below(node, node.name, range(0), False)
        elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                is_whole = not any(isinstance(one, ast.Load) for one in ast.walk(target))
                setting = "" if is_whole else ast.unparse(target)
                for name in _root_of(target):
                    yield _Write(name, line, is_plain and is_whole, function, loop, setting)
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            called = node.value.func
            names = [*_root_of(called)] if isinstance(called, ast.Attribute) else []
            text = ast.unparse(called)
            names += [SEEDING] if _SEEDING.search(text) else []
            setting = text if _SETTER.search(text) and SEEDING not in names else ""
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


@functools.lru_cache(_CACHED_SOURCES_MAX)
def _source_of(filename: str) -> str:
    return "".join(linecache.getlines(filename))


def _between(source: str, function: str, last: int, now: int) -> list[_Write]:
    own = (one for one in _writes_in(source) if one.function == function)
    return [one for one in own if last < one.line < now or now in one.loop]


class Statements:
    def __init__(self) -> None:
        self._cells: int | None = None
        # Where the script, or the newest cell, was at the last call.
        self._line = 0
        self.settings: dict[str, str] = {}
        """The settings that the script may have made so far, each with its global."""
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
                found = _between(source, code.co_name, last, line)
                writes += [one for one in found if one.name not in code.co_varnames]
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
        self.settings |= {one.setting: one.name for one in writes if one.setting}
        writes.sort(key=lambda one: one.is_certain)
        return {} if is_first else {one.name: one.is_certain for one in writes}
