"""The pool that the variable POOL names, for `programs.py`."""

import concurrent.futures as futures
import multiprocessing
import os


class InTurn(futures.Executor):
    def submit(self, function, *args):
        future = futures.Future()
        try:
            future.set_result(function(*args))
        except Exception as error:
            future.set_exception(error)
        return future


def Pool(size, initializer=None, initargs=(), **options):
    if os.environ["POOL"] == "in turn":
        return InTurn()
    if os.environ["POOL"] == "fork":
        return futures.ProcessPoolExecutor(
            size, multiprocessing.get_context("fork"), initializer, initargs
        )
    import populi

    if not options:
        # Calls must not write into the home folder of whoever runs the tests.
        options["python"] = ["env", "-C", os.environ["WORKER_HOME"], "python3"]
    return populi.Executor(size, on="attic", initializer=initializer, initargs=initargs, **options)
