"""A `concurrent.futures.Executor` whose processes are tasks of the mesh."""

from __future__ import annotations

import concurrent.futures as futures
import importlib
import io
import itertools
import os
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import TracebackType
from typing import Any, Literal, ParamSpec, TypeVar

from ._node import Env, Error, Option, prepare
from ._process import Process, command, say, start_of

_T = TypeVar("_T")
_P = ParamSpec("_P")

# Each process takes two of the 256 calls that a node serves at a time.
_WORKERS_MAX = 64
# A task that gets its machine sooner is not worth a message.
_QUIET_WAIT_SECONDS = 2
_ONLY_FOR_SUBMIT = ("array", "machines", "retries", "after", "keeper")
# A call up to this size is pickled at once. A copy of each larger one could fill the memory.
_SNAPSHOT_BYTES_MAX = 64 * 1024


class _Snapshot(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > _SNAPSHOT_BYTES_MAX:
            raise OverflowError
        return super().write(data)


def _snapshot(call: object) -> object:
    """The pickle of a small call, so that a loop can change its arguments. Else the call itself."""
    file = _Snapshot()
    try:
        importlib.import_module("cloudpickle").dump(call, file, 5)
    except Exception:
        # If the call cannot be pickled at all, its future gets the error.
        return call
    return file.getvalue()


class Future(futures.Future[_T]):
    """As in the standard library, `cancel` refuses a call that runs. `terminate` ends it."""

    def __init__(self, pool_lock: threading.Condition) -> None:
        super().__init__()
        self._pool_lock = pool_lock
        self._process: Process | None = None

    def terminate(self) -> None:
        """Cancels the call, and ends its process if it runs. `result` raises `CancelledError`."""
        if not self.cancel():
            with self._pool_lock:
                if self._process is not None:
                    self._process.cancel()


class Executor(futures.Executor):
    """Runs calls in warm processes on the machines of the mesh, one call at a time in each.

    Every option of `populi run` is a keyword, and applies to each process.

    :param max_workers: processes at a time. Those for which no GPU is free wait for one.
    :param python: the interpreter there, or a command such as `["uv", "run", "python"]`.
    :param initializer: is called with `initargs` in each process, before its first call.
    :param idle_timeout: seconds after which a process without calls ends and frees its GPUs.
    :param trust_workers: also use machines with the role worker, whose results can run code here.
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
        **options: Option,
    ) -> None:
        max_workers = 8 if max_workers is None else max_workers
        if not isinstance(idle_timeout, int | float | None):
            raise TypeError(f"idle_timeout is a number of seconds or None, not {idle_timeout!r}")
        if not 1 <= max_workers <= _WORKERS_MAX:
            raise ValueError(f"max_workers must be from 1 to {_WORKERS_MAX}, not {max_workers}")
        options.update(gpus=gpus, min_vram=min_vram, on=on, files=files)
        self._node, request = prepare(["python"], env or {}, options)
        for name in _ONLY_FOR_SUBMIT:
            if request.get(name):
                raise ValueError(f"an Executor cannot use `{name}`; populi.submit can")
        request.setdefault("name", "python pool")
        request.update(argv=command(python, request.get("folder")), input=True)
        if not trust_workers:
            request["demand"]["adminsOnly"] = True
        self._request = request
        self._start = start_of(request.get("folder"))
        # Dask reads this name.
        self._max_workers = max_workers
        self._idle_timeout = threading.TIMEOUT_MAX if idle_timeout is None else idle_timeout
        self._initializer = initializer
        self._initargs = initargs
        self._lock = threading.Condition()
        # As in the standard library, only the caller limits these.
        self._pending: deque[tuple[Future[Any], object]] = deque()
        self._running = 0
        self._threads: set[threading.Thread] = set()
        # The processes that take calls or will, each with whether it is connected.
        self._processes: dict[Process, bool] = {}
        # Processes that could not start are not replaced while others work.
        self._failed = 0
        self._has_said_why = False
        self._is_shut_down = False
        _pools.add(self)

    def submit(self, fn: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]:
        future: Future[_T] = Future(self._lock)
        call = _snapshot((fn, args, kwargs))
        with self._lock:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._pending.append((future, call))
            self._grow()
            self._lock.notify_all()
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
        if chunksize == 1:
            return super().map(fn, *iterables, timeout=timeout, **more)
        calls = zip(*iterables, strict=False)
        chunks = iter(lambda: list(itertools.islice(calls, chunksize)), [])
        results = super().map(
            lambda chunk: [fn(*args) for args in chunk], chunks, timeout=timeout, **more
        )
        return (result for chunk in results for result in chunk)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._lock:
            self._is_shut_down = True
            cancelled = self._take_pending() if cancel_futures else []
            self._lock.notify_all()
        for future in cancelled:
            future.cancel()
            # Only this wakes `wait` and `as_completed`.
            future.set_running_or_notify_cancel()
        if wait:
            try:
                with self._lock:
                    self._lock.wait_for(lambda: self._threads <= {threading.current_thread()})
            except KeyboardInterrupt:
                self.terminate_workers()
                raise

    def terminate_workers(self) -> None:
        """Shuts the pool down, cancels its calls and ends its processes, without waiting."""
        self.shutdown(wait=False, cancel_futures=True)
        with self._lock:
            for process in self._processes:
                process.cancel()
            self._lock.notify_all()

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

    def _take_pending(self) -> list[Future[Any]]:
        taken = [future for future, _ in self._pending]
        self._pending.clear()
        return taken

    def _notify(self) -> None:
        with self._lock:
            self._lock.notify_all()

    def _grow(self) -> None:
        wanted = min(self._max_workers - self._failed, len(self._pending) + self._running)
        while len(self._processes) < wanted:
            process = Process(self._node, self._request, self._start, self._notify)
            thread = threading.Thread(target=self._work, args=[process], daemon=True)
            self._processes[process] = False
            self._threads.add(thread)
            thread.start()

    def _work(self, process: Process) -> None:
        """The life of one process."""
        failure: Exception | None = None
        try:
            process.submit()
            if self._await_start(process):
                process.connect()
                self._initialize(process)
                with self._lock:
                    self._processes[process] = True
                if not process.is_connected() and not process.is_cancelled:
                    raise process.loss("has ended before its first call")
                while self._run_next(process):
                    pass
        except Exception as error:
            failure = None if process.is_cancelled else error
        try:
            self._retire(process, failure)
            process.close()
        finally:
            with self._lock:
                self._threads.remove(threading.current_thread())
                self._lock.notify_all()

    def _initialize(self, process: Process) -> None:
        initializer, initargs = self._initializer, self._initargs
        if initializer is None:
            return

        def initialize() -> None:
            initializer(*initargs)

        try:
            process.call((initialize, (), {}))
        except BaseException as error:
            raise Error(f"the initializer of the pool has failed: {error!r}") from error

    def _await_start(self, process: Process) -> bool:
        """Returns false if the process is not needed any more."""
        began = needed = time.monotonic()
        with self._lock:
            while process.port is None and not process.has_ended:
                now = time.monotonic()
                if self._has_pending():
                    needed = now
                elif self._is_shut_down or now - needed >= self._idle_timeout:
                    return False
                is_stuck = now - began >= _QUIET_WAIT_SECONDS and not any(self._processes.values())
                if is_stuck and process.waits and not self._has_said_why:
                    self._has_said_why = True
                    say(process.waits)
                self._lock.wait(_QUIET_WAIT_SECONDS)
        return True

    def _has_pending(self) -> bool:
        while self._pending and self._pending[0][0].cancelled():
            self._pending.popleft()[0].set_running_or_notify_cancel()
        return bool(self._pending)

    def _run_next(self, process: Process) -> bool:
        """Returns false when the process takes no more calls."""
        with self._lock:
            self._lock.wait_for(
                lambda: self._has_pending() or self._is_shut_down or process.has_ended,
                min(self._idle_timeout, threading.TIMEOUT_MAX),
            )
            if not self._pending or process.is_cancelled or not process.is_connected():
                return False
            future, call = self._pending.popleft()
            if not future.set_running_or_notify_cancel():
                return True
            future._process = process
            self._running += 1
        result, failure = None, None
        try:
            result = process.call(call)
        except BaseException as error:
            failure = error
        with self._lock:
            future._process = None
            self._running -= 1
        if process.is_cancelled:
            # The caller may start the call again as soon as it hears of the end.
            process.close()
            future.set_exception(futures.CancelledError())
        elif failure is None:
            future.set_result(result)
        else:
            future.set_exception(failure)
        return not process.is_cancelled and process.is_connected()

    def _retire(self, process: Process, failure: Exception | None) -> None:
        """If a process could not start and no other may, the waiting calls fail with its error."""
        with self._lock:
            del self._processes[process]
            # One that has waited for the GPU of this one would only fail in the same way.
            has_hope = any(works or not one.has_waited for one, works in self._processes.items())
            failed = self._take_pending() if failure and not has_hope else []
            if failure and self._failed == 0 and any(self._processes.values()):
                say(f"the pool goes on with fewer processes: {failure}")
            self._failed = self._failed + (failure is not None) if self._processes else 0
            self._has_said_why &= bool(self._processes)
            self._has_pending()
            self._grow()
        for future in failed:
            if future.set_running_or_notify_cancel():
                future.set_exception(failure)


_pools: weakref.WeakSet[Executor] = weakref.WeakSet()


def _at_exit() -> None:
    """As in the standard library, the program waits for its calls, but not after Ctrl-C."""
    for pool in list(_pools):
        pool.__exit__(None, getattr(sys, "last_value", None), None)


# A hook of `atexit` would come too late, because it cannot start threads since Python 3.12.
threading._register_atexit(_at_exit)  # type: ignore[attr-defined]
os.register_at_fork(after_in_child=_pools.clear)
