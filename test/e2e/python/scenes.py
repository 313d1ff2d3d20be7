"""Uses the installed package as a user's script does. The argument names the scene."""

import asyncio
import concurrent.futures as futures
import contextlib
import io
import multiprocessing
import os
import signal
import socket
import struct
import sys
import threading
import time
from pathlib import Path

import populi


class Diverged(Exception):
    pass


class NeedsTwo(Exception):
    def __init__(self, one, other):
        super().__init__(f"{one} and {other}")


def fail(kind, *args):
    raise kind(*args)


def task_id():
    return os.environ["POPULI_TASK_ID"]


def hold(path):
    try:
        Path(path + ".new").write_text(str(os.getpid()))
        os.rename(path + ".new", path)
        threading.Event().wait()
    finally:
        Path(path + ".saved").touch()


def until(condition):
    while not condition():
        time.sleep(0.02)


def held(pool, name):
    """A call that runs for ever, and its process. Both nodes are on this machine."""
    path = Path(name).absolute()
    future = pool.submit(hold, str(path))
    until(lambda: path.exists() or future.done())
    return future, int(path.read_text())


def raises(kind, action, text=""):
    try:
        action()
    except kind as error:
        assert text in str(error), error
        return error
    raise AssertionError(f"no {kind}")


def values():
    import dask
    import numpy

    with populi.Executor(2, on="attic", python=sys.executable) as pool:
        offset = 7
        for size in (1, 7):
            assert list(pool.map(lambda x: x + offset, range(50), chunksize=size)) == [
                *range(7, 57)
            ]
        sent = numpy.arange(62_500_000, dtype="int64")
        back = pool.submit(lambda array: numpy.negative(array, out=array), sent).result()
        back += sent
        assert back.nbytes == 500_000_000 and not back.any()
        total = dask.delayed(sum)([dask.delayed(pow)(x, 2) for x in range(20)])
        assert dask.compute(total, scheduler=pool) == dask.compute(total, scheduler="sync")

        async def in_loop():
            return await asyncio.get_running_loop().run_in_executor(pool, pow, 2, 5)

        assert asyncio.run(in_loop()) == 32


def errors():
    with populi.Executor(1, on="attic") as pool:
        first = pool.submit(task_id).result()
        error = raises(Diverged, pool.submit(fail, Diverged, "nan").result, "nan")
        assert "on attic" in str(error.__cause__) and "in fail" in str(error.__cause__)
        raises(SystemExit, pool.submit(sys.exit, 3).result)
        raises(populi.RemoteError, pool.submit(fail, NeedsTwo, 1, 2).result, "1 and 2")
        raises(TypeError, pool.submit(threading.Lock).result, "pickle")
        raises(TypeError, pool.submit(print, threading.Lock()).result, "pickle")
        raises(ModuleNotFoundError, pool.submit(__import__, "absent").result, "files=True")
        assert pool.submit(task_id).result() == first
    raises(RuntimeError, lambda: pool.submit(print), "after shutdown")


def endings():
    with populi.Executor(1, on="attic") as pool:
        running, pid = held(pool, "terminated")
        waiting, next_one = pool.submit(print, "never"), pool.submit(abs, -1)
        raises(futures.TimeoutError, lambda: running.result(0.01))
        assert waiting.cancel() and not running.cancel()
        running.terminate()
        raises(futures.CancelledError, running.result)
        raises(ProcessLookupError, lambda: os.kill(pid, 0))
        assert Path("terminated.saved").exists()
        assert len(list(futures.as_completed([running, waiting, next_one]))) == 3

        running, pid = held(pool, "killed")
        next_one = pool.submit(abs, -2)
        os.kill(pid, signal.SIGKILL)
        raises(populi.WorkerLost, running.result, "on attic was lost during the call")
        assert next_one.result() == 2

        running, _ = held(pool, "last")
        waiting = pool.submit(print, "never")
        pool.shutdown(wait=False, cancel_futures=True)
        assert futures.wait([waiting]).done and waiting.cancelled() and running.running()
        pool.terminate_workers()


def project():
    import model

    pool = populi.Executor(1, on="attic", env={"RATE": "3", "TOKEN": None})
    assert pool.submit(model.train).result() == "prepared 3 secret-value"
    print(pool.submit(task_id).result())
    # The end of the program waits for this call and for its file.
    pool.submit(lambda: Path("result.txt").write_text("done"))


def interrupted():
    pool = populi.Executor(1, on="attic")
    future, pid = held(pool, f"held-{os.getpid()}")
    print(pid, flush=True)
    future.result()


def idle():
    with populi.Executor(1, on="desk", idle_timeout=0.1) as pool:
        pid = pool.submit(os.getpid).result()
        until(lambda: not os.path.exists(f"/proc/{pid}"))
        assert pool.submit(os.getpid).result() != pid


def refusals():
    def failure(text, **options):
        with populi.Executor(2, **options) as pool:
            for future in [pool.submit(abs, -1) for _ in range(3)]:
                raises(populi.Error, future.result, text)

    other = "import sys; sys.version_info = (3, 6); exec(sys.argv[-1])"
    both = "attic runs Python 3.6, and this program runs {}.{}".format(*sys.version_info)
    failure(both, on="attic", python=["python3", "-c", other])
    failure("trust_workers=True", on="rented")
    with populi.Executor(1, on="rented", trust_workers=True) as pool:
        assert pool.submit(abs, -1).result() == 1
    raises(populi.Error, lambda: populi.Executor(min_vram="much"), "--min-vram")
    raises(populi.Error, lambda: populi.Executor(gpu=1), "unknown option")


def strangers():
    from populi._process import Process

    connect = Process.connect

    def after_strangers(process):
        call = b"cos\nabort\n(tR."
        with contextlib.ExitStack() as stack:
            address = ("127.0.0.1", process.task.port)
            _silent, wrong = (stack.enter_context(socket.create_connection(address)) for _ in "ab")
            wrong.sendall(bytes(32) + struct.pack(">QQ", 1, len(call)) + call)
            with contextlib.suppress(ConnectionResetError):
                assert wrong.recv(1) == b""
            connect(process)

    Process.connect = after_strangers
    with populi.Executor(1, on="attic") as pool:
        assert pool.submit(abs, -1).result() == 1


def commands():
    task = populi.submit(["sh", "-c", "echo $A >&2; exec sleep 600"], on="attic", env={"A": "é"})
    until(lambda: task.logs() == "é\n")
    raises(TimeoutError, lambda: task.wait(0))
    assert task.cancel().state == "cancelled"
    assert task.cancel() == task.wait() == task.status() == populi.task(task.id).status()
    typed = populi.submit(["sh", "-c", "echo $0 $B", 0.5], env={"B": Path("/b")}, timeout=60)
    assert typed.wait().exit_code == 0 and typed.logs() == "0.5 /b\n"
    assert populi.submit(["true"], after=typed).wait().exit_code == 0
    raises(TypeError, lambda: populi.submit(abs, -1), "Executor")
    raises(populi.Error, lambda: populi.submit([]), "command")
    raises(populi.Error, lambda: populi.submit([], image="No Name"), "--image")


def square(x):
    return x * x


def squares():
    with multiprocessing.get_context("fork").Pool(2) as processes:
        return processes.map(square, [2, 3])


def habits():
    with populi.Executor(None, on="attic", initializer=os.chdir, initargs=["/"]) as pool:
        assert pool.submit(os.getcwd).result() == "/"
        assert pool.submit(squares).result() == [4, 9]
    with populi.Executor(1, on="attic", idle_timeout=None) as pool:
        settings, calls = {}, []
        for settings["rate"] in (1, 2, 3):
            calls.append(pool.submit(dict, settings))
        assert [call.result()["rate"] for call in calls] == [1, 2, 3]
    with populi.Executor(1, on="attic", initializer=sys.exit) as pool:
        raises(populi.Error, pool.submit(abs, -1).result, "initializer")
        raises(futures.BrokenExecutor, lambda: pool.submit(abs, -1))


def broken_link():
    begun, go = Path("begun").absolute(), Path("go").absolute()

    def once():
        begun.touch(exist_ok=False)
        until(go.exists)
        return task_id()

    with populi.Executor(1, on="attic") as pool:
        future = pool.submit(once)
        until(begun.exists)
        process = future._process
        process._disconnect()
        go.touch()
        assert future.result() == pool.submit(task_id).result()
        # The link loses a confirmation, and the call behind it.
        process._say_done = lambda: None
        assert pool.submit(abs, -1).result() == 1
        del process._say_done
        process._channel.send = lambda _: process._disconnect()
        assert pool.submit(abs, -2).result() == 2


def memory():
    import resource

    import numpy

    def peak_mb():
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1000

    data, go = numpy.arange(12_500_000), Path("go-memory").absolute()
    count = int(sys.argv[2]) if sys.argv[2:] else 30
    with populi.Executor(1, on="attic", python=sys.executable) as pool:
        pool.submit(until, go.exists)
        calls = [pool.submit(numpy.take, data, at) for at in range(count)]
        go.touch()
        assert [call.result() for call in calls] == [*range(count)]
        # Different arrays are not shared, so `submit` has to wait.
        populi._pool._QUEUED_BYTES_MAX = 20_000_000
        calls = [pool.submit(numpy.min, data[:1_000_000] + at) for at in range(50)]
        assert [call.result() for call in calls] == [*range(50)]
        peaks = peak_mb(), pool.submit(peak_mb).result()
        assert max(peaks) < 400, peaks


def cells():
    """Each pool takes the whole machine, as one with its GPUs would."""
    whole = {"on": "attic", "cores": len(os.sched_getaffinity(0)), "idle_timeout": None}
    for _ in range(2):
        pool = populi.Executor(1, **whole)
        assert pool.submit(abs, -1).result() == 1

    def interrupt():
        until(Path("mapped").exists)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    threading.Thread(target=interrupt).start()
    raises(KeyboardInterrupt, lambda: list(pool.map(hold, [os.path.abspath("mapped")] * 3)))
    assert pool.submit(abs, -2).result() == 2
    with contextlib.redirect_stderr(io.StringIO()) as said:
        waiting = populi.Executor(1, **whole).submit(abs, -3)
        until(lambda: "another pool of this program" in said.getvalue())
    pool.shutdown()
    assert waiting.result() == 3


def lost_machine():
    populi._process._AWAY_SECONDS_MAX = 0.5
    populi._process_task._CANCEL_SECONDS_MAX = populi._process_task._CAUSE_SECONDS_MAX = 0.5
    path = Path("lost").absolute()
    path.with_name("small").mkdir()
    os.chdir("small")
    with populi.Executor(1, on="attic", files=True) as pool:
        pool.submit(Path("made").touch).result()
        assert Path("made").exists()
        future, pid = held(pool, str(path))
        print(pid, flush=True)
        raises(populi.WorkerLost, future.result, "attic")


globals()[sys.argv[1]]()
