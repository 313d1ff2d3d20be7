"""The settings of libraries that change numbers, and that a forked process would inherit.

The caller sends this file to the other machine.
"""

from __future__ import annotations

import contextlib
import importlib.util
import pickle
import sys
from collections.abc import Callable
from typing import Any


def _read_numpy_seed(random: Any) -> object:
    # A generator that nobody has seeded stays independent in each process.
    is_seeded = random.mtrand._rand._bit_generator._seed_seq is None
    name, key, *rest = random.get_state()
    return (name, key.tolist(), *rest) if is_seeded else None


def _read_torch(torch: Any) -> object:
    seed = torch.initial_seed()
    # The seeds that PyTorch chooses itself are larger.
    state = (seed, torch.get_rng_state().tolist()) if seed < 2**32 else None
    return str(torch.get_default_dtype()).removeprefix("torch."), torch.is_grad_enabled(), state


def _apply_torch(torch: Any, settings: Any) -> None:
    dtype, has_gradients, state = settings
    torch.set_default_dtype(getattr(torch, dtype))
    torch.set_grad_enabled(has_gradients)
    if state is not None:
        torch.manual_seed(state[0])
        torch.set_rng_state(torch.tensor(state[1], dtype=torch.uint8))


def _apply_sklearn(sklearn: Any, config: Any) -> None:
    sklearn.set_config(**{name: config.get(name) for name in sklearn.get_config()})


def _read_filters(warnings: Any) -> object:
    return [one for one in warnings.filters if one[2].__module__ == "builtins"]


def _apply_filters(warnings: Any, filters: Any) -> None:
    warnings.resetwarnings()
    warnings.filters[:] = filters


def _apply_sys(_: Any, settings: Any) -> None:
    sys.argv, limit = settings
    sys.setrecursionlimit(limit)


_LIBRARIES: dict[str, tuple[Callable[[Any], object], Callable[[Any, Any], object]]] = {
    "sys": (lambda _: (sys.argv, sys.getrecursionlimit()), _apply_sys),
    "warnings": (_read_filters, _apply_filters),
    "decimal": (lambda it: it.getcontext(), lambda it, context: it.setcontext(context)),
    "numpy": (lambda it: it.geterr(), lambda it, errors: it.seterr(**errors)),
    "numpy.random": (_read_numpy_seed, lambda it, state: state and it.set_state(state)),
    "sklearn": (lambda it: it.get_config(), _apply_sklearn),
    "torch": (_read_torch, _apply_torch),
}


def read() -> dict[str, str]:
    settings = {}
    for name, (read_one, _) in _LIBRARIES.items():
        # A module of the user may have such a name.
        with contextlib.suppress(KeyError, AttributeError):
            settings[name] = pickle.dumps(read_one(sys.modules[name])).hex()
    return settings


class AfterImport:
    """Applies the settings of a library when a call imports it, since most need none of them."""

    def __init__(self, settings: dict[str, str]) -> None:
        self._settings = settings
        self._is_searching = False
        for name in settings.keys() & sys.modules.keys():
            self._apply(name)

    def _apply(self, name: str) -> None:
        if name in self._settings:
            settings = pickle.loads(bytes.fromhex(self._settings.pop(name)))
            _LIBRARIES[name][1](sys.modules[name], settings)

    def find_spec(self, name: str, *_: object) -> Any:
        if name not in self._settings or self._is_searching:
            return None
        self._is_searching = True
        try:
            spec: Any = importlib.util.find_spec(name)
        finally:
            self._is_searching = False
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def execute_and_apply(module: Any) -> None:
                execute(module)
                self._apply(module.__name__)

            spec.loader.exec_module = execute_and_apply
        return spec
