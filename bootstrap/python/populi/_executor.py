"""A `concurrent.futures.Executor` whose processes are tasks of the mesh."""

from __future__ import annotations

import concurrent.futures as futures
import contextlib
import functools
import itertools
import math
import os
import secrets
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import TracebackType
from typing import Any, Literal, NamedTuple, ParamSpec, TypeVar

from ._freezer import Checked
from ._node import Env, Error, Option, prepare, say
from ._pool import Future, Pool, PoolOptions
from ._script import run_chunk
from ._start import command, find_environment

_T = TypeVar("_T")
_P = ParamSpec("_P")

# Each process takes two of the 256 calls that a node serves at a time.
_WORKERS_MAX = 64
_ONLY_FOR_SUBMIT = ("array", "each", "everywhere", "machines", "after", "keeper")


class _Mapped(NamedTuple):
    """The function of a `map`. Variables are checked once, unless its iterables can change them."""

    function: Callable[..., object]
    checked: Checked | None
    submitted: weakref.WeakSet[Future[Any]]


class Executor(futures.Executor):
    """Runs calls in warm processes on the machines of the mesh, one call at a time in each.

    Every option of `populi run` is a keyword, and applies to each process.

    :param max_workers: processes at a time. Those for which no GPU is free wait for one.
    :param python: the interpreter there, or a command such as `["uv", "run", "python"]`.
    :param initializer: is called with `initargs` in each process, before its first call.
    :param idle_timeout: seconds after which a process without calls ends and frees its GPUs.
    :param trust_workers: also use machines with the role worker, whose results can run code here.
    :param retries: how often a call begins again when the loss or restart of a node has ended it.
    """

    def __init__(
        self,
        max_workers: int | None = None,
        *,
        gpus: int | None = None,
        min_vram: str | None = None,
        on: str | None = None,
        files: bool | None = None,
        env: Env | None = None,
        python: str | Sequence[str] | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Sequence[object] = (),
        idle_timeout: float | None = 60,
        trust_workers: bool = False,
        retries: int | None = 3,
        **options: Option,
    ) -> None:
        max_workers = 8 if max_workers is None else max_workers
        if not isinstance(idle_timeout, int | float | None):
            raise TypeError(f"idle_timeout is a number of seconds or None, not {idle_timeout!r}")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        if max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        if max_workers > _WORKERS_MAX:
            raise ValueError(f"max_workers must be from 1 to {_WORKERS_MAX}, not {max_workers}")
        options.update(gpus=gpus, min_vram=min_vram, on=on, files=files)
        own = {"environment": find_environment() if python is None else False}
        try:
            node, request = prepare(["python"], env or {}, own | options)
        except Error as error:
            # The setup installs the packages.
            if "that the setup installs" not in str(error):
                raise
            node, request = prepare(["python"], env or {}, options)
        for name in _ONLY_FOR_SUBMIT:
            if options.get(name) or (name == "machines" and request.get(name)):
                raise ValueError(f"an Executor cannot use `{name}`; populi.submit can")
        resources = request["demand"].get("resources") or {}
        if "restart" in resources:
            raise ValueError("an Executor cannot use `restart`; populi.submit can")
        for name in ("array", "after"):
            if request.pop(name, None):
                say(f"warning: a pool ignores `{name}` of the project file")
        # Those of the project file would repeat a process, and not its call.
        request.pop("retries", None)
        # As after a fork, all processes give a set the same order.
        seed = os.environ.get("PYTHONHASHSEED") or str(secrets.randbits(32))
        if "PYTHONHASHSEED" not in (request.get("secrets") or {}):
            request["env"].setdefault("PYTHONHASHSEED", seed)
        request.setdefault("name", "python pool")
        request.update(argv=command(python, request.get("folder")), input=True)
        if not trust_workers:
            request["demand"]["adminsOnly"] = True
        # Dask reads this name.
        self._max_workers = max_workers
        idle_seconds = min(
            threading.TIMEOUT_MAX, math.inf if idle_timeout is None else idle_timeout
        )
        settings = PoolOptions(max_workers, idle_seconds, int(retries or 0), initializer, initargs)
        # Its threads do not refer to this object, so a pool that nobody can use any more ends.
        self._pool = Pool(node, request, settings)
        weakref.finalize(self, self._pool.stop).atexit = False

    def submit(self, fn: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]:
        mapped: object = fn
        if not isinstance(mapped, _Mapped):
            return self._pool.submit((fn, args, kwargs))
        future = self._pool.submit((mapped.function, args, kwargs), mapped.checked)
        mapped.submitted.add(future)
        return future

    def map(
        self,
        fn: Callable[..., _T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int = 1,
        **more: Any,
    ) -> Iterator[_T]:
        """With a `chunksize`, that many calls share one round trip."""
        if chunksize < 1:
            raise ValueError("chunksize must be >= 1.")
        is_plain = not more and all(type(one) in (list, tuple, range) for one in iterables)
        run: Any = fn
        if chunksize > 1:
            calls = zip(*iterables, strict=False)
            iterables = (iter(lambda: list(itertools.islice(calls, chunksize)), []),)
            run = functools.partial(run_chunk, fn)
        mapped: Any = _Mapped(run, {} if is_plain else None, weakref.WeakSet())
        with _ending_on_interrupt(mapped.submitted):
            results: Iterator[Any] = super().map(mapped, *iterables, timeout=timeout, **more)
        return _results(results, chunksize > 1, mapped.submitted)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._pool.stop(cancel_futures)
        if wait:
            self._pool.join()

    def terminate_workers(self) -> None:
        """Shuts the pool down, cancels its calls and ends its processes, without waiting."""
        self._pool.terminate()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> Literal[False]:
        if isinstance(error, KeyboardInterrupt):
            self.terminate_workers()
        self.shutdown()
        return False


@contextlib.contextmanager
def _ending_on_interrupt(submitted: Iterable[Future[Any]]) -> Iterator[None]:
    """At home, Ctrl-C reaches the calls too. Here they would keep their GPUs."""
    try:
        yield
    except KeyboardInterrupt:
        for future in [one for one in submitted if not one.cancel()]:
            future.terminate()
        raise


def _results(
    results: Iterator[Any], are_chunks: bool, submitted: Iterable[Future[Any]]
) -> Iterator[Any]:
    with _ending_on_interrupt(submitted):
        yield from itertools.chain.from_iterable(results) if are_chunks else results
