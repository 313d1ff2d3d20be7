"""Runs the tests that CPython has for every executor, from the `test` package of this Python."""

import functools
import importlib
import os
import sys
import time
import unittest

import populi

# Some tests start a Python that imports the executor from `concurrent.futures` by its name.
PRELUDE = f"""import concurrent.futures, sys
sys.path = {sys.path!r}
import functools, os, populi
os.environ.update({ {name: os.environ[name] for name in ("PATH", "POPULI_DATA_DIR")}!r})
concurrent.futures.Executor = functools.partial(populi.Executor, python=sys.executable)
"""
tests = importlib.import_module("test.test_concurrent_futures")
run_python = tests.assert_python_ok
tests.assert_python_ok = lambda option, code: run_python(option, PRELUDE + code)


class Executor(populi.Executor):
    __init__ = functools.partialmethod(populi.Executor.__init__, on="attic", python=sys.executable)


class OnTheMesh(unittest.TestCase):
    worker_count = 5
    executor_type = Executor

    def setUp(self):
        self.executor = self.executor_type(max_workers=self.worker_count)
        self.addCleanup(self.executor.shutdown)
        # The tests expect a call to start within milliseconds.
        list(self.executor.map(time.sleep, [0.5] * self.worker_count))


for name in ("ExecutorTest", "WaitTests", "AsCompletedTests", "ExecutorShutdownTest"):
    generic = getattr(tests, name)
    globals()[name] = type(name, (OnTheMesh, generic), {})
unittest.main()
