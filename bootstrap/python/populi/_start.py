"""The command of a process, and the code that it gets on standard input."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from importlib.machinery import PathFinder
from pathlib import Path

from . import _settings
from ._node import Error, Json

VERSION = "{}.{}".format(*sys.version_info)
MARKER = "populi-python:"
_SENT = ("_script", "_settings", "_watch", "_worker")

# Any version of Python can run this, and so report that it is the wrong one.
_START = f"""
version = "%d.%d" % sys.version_info[:2]
if version != "{VERSION}":
    print("{MARKER} version " + version)
    sys.exit(1)
boot = {{"__name__": "populi_boot"}}
exec(compile(start["boot"], "<populi>", "exec"), boot)
boot["boot"](start)
"""
_READ_START = "import json, sys; start = json.load(sys.stdin); exec(start['code'])"


def find_environment() -> str | None:
    """The folder of this process's virtual environment or conda environment, or else its Python."""
    prefix = Path(sys.prefix)
    is_one = (prefix / "pyvenv.cfg").exists() or (prefix / "conda-meta").exists()
    return sys.prefix if is_one else sys.executable or None


def command(python: str | Sequence[str] | None, folder: Json | None) -> list[str]:
    """The command of a warm process. It gets its code and its keys on standard input."""
    if python is not None:
        return [*([python] if isinstance(python, str) else python), "-u", "-c", _READ_START]
    own = [] if folder is None else [os.path.relpath(".venv/bin/python", folder.get("inside", "."))]
    choices = " ".join(["${POPULI_ENVIRONMENT_PATH:+python}", *own, f"python{VERSION}", "python3"])
    script = f'for p in {choices}; do command -v $p >/dev/null && break; done; exec $p -u -c "$0"'
    return ["/bin/sh", "-c", script, _READ_START]


def start_of(folder: Json | None) -> Json:
    """What each process needs before its first call."""
    # In a call, the loaded cloudpickle was sent along, and has no files.
    spec = PathFinder.find_spec("cloudpickle")
    if spec is None or spec.origin is None:
        raise Error("cloudpickle is missing; type `pip install cloudpickle`")
    modules = {
        f"cloudpickle.{path.stem}".removesuffix(".__init__"): path.read_text("utf-8")
        for path in Path(spec.origin).parent.glob("*.py")
    }
    own = {
        name: Path(__file__).with_name(f"{name}.py").read_text("utf-8")
        for name in ("_boot", *_SENT)
    }
    modules |= {"populi_sent": "", **{f"populi_sent.{name}": own[name] for name in _SENT}}

    def in_copy(place: str | None) -> str | None:
        if folder is None or place is None:
            return None
        root, path, prefix = (Path(one).resolve() for one in (folder["path"], place, sys.prefix))
        is_installed = path.is_relative_to(prefix) and not root.is_relative_to(prefix)
        if is_installed or not path.is_relative_to(root):
            return None
        return os.path.relpath(path, root / folder.get("inside", "."))

    return {
        "code": _START,
        "boot": own["_boot"],
        "modules": modules,
        "marker": MARKER,
        "paths": list(filter(None, map(in_copy, sys.path))),
        "root": folder and in_copy(folder["path"]),
        "file": in_copy(getattr(sys.modules["__main__"], "__file__", None)),
        "settings": _settings.read(),
    }
