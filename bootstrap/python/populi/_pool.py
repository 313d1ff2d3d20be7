"""The queue of a pool, and one thread for the life of each of its processes."""

from __future__ import annotations

import concurrent.futures as futures
import contextlib
import os
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures.process import BrokenProcessPool
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypeVar

from ._differences import Differences
from ._folder import Folder
from ._freezer import Call, Checked, Freezer
from ._node import RESTART_SECONDS_MAX, Error, Json, Node, say
from ._process import Process
from ._process_task import WorkerLost
from ._script import initialize
from ._start import start_of
from ._statements import SEEDING, Statements
from ._worker import Doubts

_T = TypeVar("_T")

# A task that gets its machine sooner is not worth a message.
_QUIET_WAIT_SECONDS = 2
# After this time the node is asked for a reason that it has not given by itself.
_UNEXPLAINED_WAIT_SECONDS = 15
# How often a process asks whether a machine that was lost is back.
_RETURN_POLL_SECONDS = 2
# `submit` waits while the copies of queued arguments take more memory.
_QUEUED_BYTES_MAX = 1024**3
_WARNINGS_MAX = 100
_AWAY = {"worker_not_alive", "worker_suspect", "worker_not_connected", "worker_unknown"}


class BrokenPool(Error, BrokenProcessPool):
    """The initializer has failed."""


class Future(futures.Future[_T]):
    """As in the standard library, `cancel` refuses a call that runs. `terminate` ends it."""

    def __init__(self, pool_lock: threading.Condition) -> None:
        super().__init__()
        self._pool_lock = pool_lock
        self._process: Process | None = None
        self._is_terminated = False

    def terminate(self) -> None:
        """Cancels the call, and ends its process if it runs. `result` raises `CancelledError`."""
        if not self.cancel():
            with self._pool_lock:
                self._is_terminated = True
                if self._process is not None:
                    self._process.cancel()


class PoolOptions(NamedTuple):
    max_workers: int
    idle_seconds: float
    retries: int
    initializer: Callable[..., object] | None
    initargs: Sequence[object]


@dataclass
class _Queued:
    future: Future[Any]
    call: Call
    doubts: Doubts
    deliveries: int
    """How many calls had delivered files when it was submitted."""
    attempts: int = 0

    def start(self) -> bool:
        return self.attempts > 0 or self.future.set_running_or_notify_cancel()


@dataclass
class _Slot:
    is_connected: bool = False
    first_missed: int | None = None
    """The first delivery of another process that its copy of the folder lacks."""
    awaited: set[str] = field(default_factory=set)
    """The machines in whose place it runs here."""
    next_poll: float = 0


def _warning_once() -> Callable[[str], None]:
    said: dict[str, object] = {}

    def warn(text: str) -> None:
        if len(said) < _WARNINGS_MAX and said.setdefault(text, mark := object()) is mark:
            say(f"warning: {text}")

    return warn


class Pool:
    def __init__(self, node: Node, request: Json, options: PoolOptions) -> None:
        self._node = node
        self._request = request
        self._options = options
        self._warn = _warning_once()
        folder = request.get("folder")
        self._folder = Folder(node, request, self._warn) if folder else None
        self._differences = Differences(request, self._warn)
        self._statements = Statements(self._differences.is_own)
        self._freezer = Freezer(self._differences.inspect)
        # As with a fork, processes begin with the state at the first call.
        self._start: Json = {}
        self._initializer: Call | None = None
        self._lock = threading.Condition()
        self._pending: deque[_Queued] = deque()
        self._queued_bytes = 0
        self._running = 0
        self._deliveries = 0
        self._threads: set[threading.Thread] = set()
        # The processes that take calls or will.
        self._processes: dict[Process, _Slot] = {}
        # Processes that could not start are not replaced while others work.
        self._failed = 0
        # The other machines on which processes have run, and since when none can start.
        self._machines: set[str] = set()
        self._failing_since: float | None = None
        self._has_lost_state = False
        self._has_said_why = False
        self._is_shut_down = False
        self._broken: BrokenPool | None = None
        _pools.add(self)

    def submit(self, work: object, checked: Checked | None = None) -> Future[Any]:
        self._require_open()
        future: Future[Any] = Future(self._lock)
        try:
            # The later calls of a `map` follow no statement of the script.
            if not checked:
                self._prepare()
            call = self._freezer.freeze(work, checked)
        except Exception as error:
            future.set_exception(error)
            return future
        queued = _Queued(future, call, self._differences.doubts(), self._deliveries)
        self._differences.inspect_settings(self._statements.settings, call, self._initializer)
        if self._statements.has_seeded:
            self._differences.inspect_seeding(call, self._initializer)
        with self._lock:
            # A callback that submits runs in the thread that would have to make room.
            while not self._has_room(call) and threading.current_thread() not in self._threads:
                self._lock.wait(_QUIET_WAIT_SECONDS)
            self._require_open()
            self._pending.append(queued)
            self._queued_bytes += call.own_bytes
            self._grow()
            self._lock.notify_all()
        return future

    def _require_open(self) -> None:
        if self._broken is not None:
            raise BrokenPool(str(self._broken)) from self._broken.__cause__
        if self._is_shut_down:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _prepare(self) -> None:
        if self._folder is not None:
            self._folder.on_submit()
        writes = self._statements.since_last_call()
        self._freezer.note_writes(writes)
        if SEEDING in writes:
            self._warn(
                "a seed or setting after the first call reaches no process; set it in the call"
            )
        if self._start:
            return
        *_, initializer, initargs = self._options
        if initializer is not None:
            try:
                self._initializer = self._freezer.freeze((initialize, (initializer, *initargs), {}))
            except Exception as error:
                raise BrokenPool(f"the initializer of the pool has failed: {error!r}") from error
        self._start = start_of(self._request.get("folder"))

    def _has_room(self, call: Call) -> bool:
        if not self._has_pending():
            return True
        # The first call does not count, because all others may share its data.
        return (
            self._queued_bytes - self._pending[0].call.own_bytes + call.own_bytes
            <= _QUEUED_BYTES_MAX
        )

    def stop(self, cancels: bool = False) -> None:
        with self._lock:
            self._is_shut_down = True
            # A call for which a process is free has as good as begun.
            ready = [
                one
                for one, slot in self._processes.items()
                if slot.is_connected and not one.task.is_cancelled
            ]
            cancelled = []
            while cancels and len(self._pending) > max(0, len(ready) - self._running):
                cancelled.append(self._pending.pop())
                self._queued_bytes -= cancelled[-1].call.own_bytes
            self._lock.notify_all()
        for one in cancelled:
            one.future.cancel()
            # Only this wakes `wait` and `as_completed`.
            if one.start():
                one.future.set_exception(futures.CancelledError())

    def join(self) -> None:
        try:
            with self._lock:
                self._lock.wait_for(lambda: self._threads <= {threading.current_thread()})
        except KeyboardInterrupt:
            self.terminate()
            raise
        self._release()

    def _release(self) -> None:
        if self._is_shut_down and not self._processes:
            self._freezer.clear()
            if self._folder is not None:
                self._folder.release()

    def terminate(self) -> None:
        with self._lock:
            for process in self._processes:
                process.cancel()
            # Within the lock, so that no new process begins in between.
            self.stop(cancels=True)

    def _take_next(self) -> _Queued:
        queued = self._pending.popleft()
        if self._queued_bytes > _QUEUED_BYTES_MAX // 2:
            self._lock.notify_all()
        self._queued_bytes -= queued.call.own_bytes
        return queued

    def _take_pending(self) -> list[_Queued]:
        return [self._take_next() for _ in range(len(self._pending))]

    def _has_pending(self) -> bool:
        while self._pending and self._pending[0].future.cancelled():
            self._take_next().start()
        return bool(self._pending)

    def _notify(self) -> None:
        with self._lock:
            self._lock.notify_all()

    def _grow(self) -> None:
        wanted = min(self._options.max_workers - self._failed, len(self._pending) + self._running)
        while len(self._processes) < wanted:
            process = Process(self._node, self._request, self._start, self._notify, self._warn)
            thread = threading.Thread(target=self._work, args=[process], daemon=True)
            self._processes[process] = _Slot()
            self._threads.add(thread)
            thread.start()

    def _work(self, process: Process) -> None:
        """The life of one process."""
        failure: Exception | None = None
        snapshot = self._folder.snapshot if self._folder else None
        try:
            process.task.submit()
            if self._await_start(process):
                self._connect(process)
                while not self._should_move(process) and self._run_next(process):
                    pass
        except Exception as error:
            is_harmless = process.task.is_cancelled or self._may_pass(process, error, snapshot)
            failure = None if is_harmless else error
        try:
            self._retire(process, failure)
            process.close()
            self._release()
        finally:
            with self._lock:
                self._threads.remove(threading.current_thread())
                self._lock.notify_all()

    def _await_start(self, process: Process) -> bool:
        """Returns false if the process is not needed any more."""
        first = began = needed = time.monotonic()
        while True:
            with self._lock:
                now = time.monotonic()
                if not process.task.is_starting:
                    return True
                if self._has_pending():
                    needed = now
                elif self._is_shut_down or now - needed >= self._options.idle_seconds:
                    return False
                is_stuck = now - began >= _QUIET_WAIT_SECONDS and not self._is_working()
                if not is_stuck or self._has_said_why:
                    self._lock.wait(_QUIET_WAIT_SECONDS)
                    continue
                self._has_said_why, began = True, now
            why = process.task.waits
            if why is None and now - first >= _UNEXPLAINED_WAIT_SECONDS:
                why = process.task.explain()
            if why is not None and any(pool._is_working() for pool in list(_pools)):
                why += "; another pool of this program has processes, which its shutdown() ends"
            if why is not None:
                say(why)
            self._has_said_why = why is not None

    def _is_working(self) -> bool:
        return any(slot.is_connected for slot in list(self._processes.values()))

    def _connect(self, process: Process) -> None:
        process.connect()
        if self._initializer is not None:
            try:
                process.call(self._initializer, ([], [], None))
            except BaseException as error:
                raise BrokenPool(f"the initializer of the pool has failed: {error!r}") from error
        if not process.is_connected() and not process.task.is_cancelled:
            raise process.task.loss("has ended before its first call")
        with self._lock:
            self._processes[process].is_connected = True
            self._failing_since = None
            if not process.runs_here:
                self._machines.add(process.task.machine)
        if self._has_lost_state:
            self._warn(
                "a new process replaces one that has ended, and lacks the globals "
                "that calls had set; Executor(idle_timeout=None) keeps idle processes"
            )

    def _may_pass(self, process: Process, error: Exception, snapshot: str | None) -> bool:
        """Whether another process should try in place of one that could not start."""
        code = error.code if isinstance(error, Error) else None
        self._failing_since = self._failing_since or time.monotonic()
        if time.monotonic() - self._failing_since > RESTART_SECONDS_MAX:
            return False
        if code == "files.forgotten" and self._folder is not None:
            with contextlib.suppress(Error):
                self._folder.replace(snapshot)
                return True
        # The link broke before the first call, so nothing has run that could be repeated.
        if process.task.was_away and not self._processes[process].is_connected:
            return True
        # A machine that has taken processes before may be restarting.
        if not process.task.was_interrupted and not (self._machines and process.task.has_never_run):
            return False
        with self._lock:
            if (
                not self._has_said_why
                and not self._is_working()
                and not process.task.was_interrupted
            ):
                self._has_said_why = True
                say(f"the pool waits for a machine: {str(error).splitlines()[0]}")
            self._lock.wait_for(lambda: not self._has_pending(), _RETURN_POLL_SECONDS)
        return True

    def _should_move(self, process: Process) -> bool:
        """A process that runs here in place of another machine ends when that one can take it."""
        slot = self._processes[process]
        if not process.runs_here or self._request.get("on") or time.monotonic() < slot.next_poll:
            return False
        is_first, slot.next_poll = slot.next_poll == 0, time.monotonic() + _RETURN_POLL_SECONDS
        request = {name: value for name, value in self._request.items() if name != "folder"}
        try:
            plan = self._node.call("POST /v1/plan", request)
        except Error:
            return False
        if is_first:
            slot.awaited = {one["node"] for one in plan["nodes"] if _AWAY & set(one["reasons"])}
            if slot.awaited:
                names = " or ".join(sorted(slot.awaited))
                self._warn(f"calls run on this machine until {names} is back")
            slot.awaited |= self._machines - {one.task.machine for one in list(self._processes)}
            slot.next_poll = slot.next_poll if slot.awaited else float("inf")
        if plan.get("node") not in slot.awaited:
            return False
        say(f"{plan['node']} is back, so a new process there replaces one on this machine")
        return True

    def _run_next(self, process: Process) -> bool:
        """Returns false when the process takes no more calls."""
        with self._lock:
            self._lock.wait_for(
                lambda: self._has_pending() or self._is_shut_down or process.task.has_ended,
                self._options.idle_seconds,
            )
            if not self._pending or process.task.is_cancelled or not process.is_connected():
                return False
            queued = self._take_next()
            if not queued.start():
                return True
            future, missed = queued.future, self._processes[process].first_missed
            future._process = process
            # It may have waited to begin again.
            if future._is_terminated:
                process.cancel()
            self._running += 1
        if missed is not None and missed <= queued.deliveries:
            self._warn(
                "a call does not see the files that calls in other processes have written; "
                "Executor(shared_folder=True, on=…) gives all processes one folder"
            )
        result, failure = None, None
        try:
            result = process.call(queued.call, queued.doubts)
        except BaseException as error:
            failure = error
        with self._lock:
            future._process = None
            self._running -= 1
            if process.has_delivered:
                self._note_delivery(process)
            is_lost = isinstance(failure, WorkerLost) and process.task.was_interrupted
            if is_lost and queued.attempts < self._options.retries:
                say(
                    f"a node was lost or restarted, so a call from {process.task.machine} begins "
                    "again, and may repeat its effects; Executor(retries=0) raises instead"
                )
                queued.attempts += 1
                self._pending.appendleft(queued)
                self._queued_bytes += queued.call.own_bytes
                self._lock.notify_all()
                return False
        if process.task.is_cancelled:
            # The caller may start the call again as soon as it hears of the end.
            process.close()
            future.set_exception(futures.CancelledError())
        elif failure is None:
            future.set_result(result)
        else:
            future.set_exception(failure)
        return not process.task.is_cancelled and process.is_connected()

    def _note_delivery(self, maker: Process) -> None:
        self._deliveries += 1
        is_shared = self._request["folder"].get("isShared")
        for process, slot in self._processes.items():
            has_same_copy = process is maker or (
                is_shared and process.task.machine == maker.task.machine
            )
            if not has_same_copy and process.task.is_placed:
                slot.first_missed = slot.first_missed or self._deliveries

    def _retire(self, process: Process, failure: Exception | None) -> None:
        """If a process could not start and no other may, the waiting calls fail with its error."""
        with self._lock:
            del self._processes[process]
            self._has_lost_state |= process.has_answered and (
                self._has_pending() or not self._is_shut_down
            )
            # One that has waited for the GPU of this one would only fail in the same way.
            has_hope = any(
                slot.is_connected or not one.task.has_waited
                for one, slot in self._processes.items()
            )
            failed = self._take_pending() if failure and not has_hope else []
            if isinstance(failure, BrokenPool) and not has_hope:
                self._broken = failure
            if failure and self._failed == 0 and self._is_working():
                say(f"the pool goes on with fewer processes: {failure}")
            self._failed = self._failed + (failure is not None) if self._processes else 0
            if not self._has_pending() and not self._processes:
                self._has_said_why, self._failing_since = False, None
            self._grow()
        for one in failed:
            if one.start():
                one.future.set_exception(failure)


_pools: weakref.WeakSet[Pool] = weakref.WeakSet()


def _at_exit() -> None:
    """As in the standard library, the program waits for its calls, but not after Ctrl-C."""
    pools = list(_pools)
    for pool in pools:
        pool.stop()
        if isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
            pool.terminate()
    for pool in pools:
        pool.join()


# A hook of `atexit` would come too late, because it cannot start threads since Python 3.12.
threading._register_atexit(_at_exit)  # type: ignore[attr-defined]
os.register_at_fork(after_in_child=_pools.clear)
