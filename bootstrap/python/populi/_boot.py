"""The first code of a process. It makes the modules importable that the caller has sent."""

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any


class _SentModules:
    """They include cloudpickle, because pickles name functions of exactly its version."""

    def __init__(self, sources: dict[str, str]) -> None:
        self._sources = sources

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        loader: Any = self
        is_sent = name in self._sources
        return ModuleSpec(name, loader, is_package="." not in name) if is_sent else None

    def create_module(self, _: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self._sources[module.__name__], module.__name__, "exec"), vars(module))


def boot(start: dict[str, Any]) -> None:
    for name in [name for name in sys.modules if name in start["modules"]]:
        del sys.modules[name]
    sys.meta_path.insert(0, _SentModules(start["modules"]))
    importlib.import_module("populi_sent._worker").serve(start)
