"""A call that notes each of its starts, and runs until its node is restarted."""

import signal
import sys

import populi


def work(path):
    with open(path, "a") as starts:
        is_first = starts.tell() == 0
        starts.write("started")
    if is_first:
        signal.pause()


with populi.Executor(1, on="attic", retries=0) as pool:
    print(type(pool.submit(work, sys.argv[1]).exception()).__name__)
