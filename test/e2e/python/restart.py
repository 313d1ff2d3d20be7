"""Keeps two calls and a task running until the file `go` exists. A node restarts meanwhile."""

import concurrent.futures as futures
import json
import os
import sys
import time
from pathlib import Path

import populi

signals, options = Path(sys.argv[1]), json.loads(sys.argv[2])


def work(x):
    if options.get("files"):
        with open("rows", "a") as rows:
            print(x, file=rows)
    (signals / str(x)).touch()
    while x >= 4 and not (signals / "go").exists():
        time.sleep(0.02)
    return x * x


def machine():
    return populi.task(pool.submit(os.getenv, "POPULI_TASK_ID").result()).status().node


Path("rows").write_text("-1\n")
script = f"until [ -e {signals}/go ]; do sleep 0.1; done"
task = populi.submit(["sh", "-c", script], on="attic", retries=1)
waiting = futures.ThreadPoolExecutor().submit(task.wait)
with populi.Executor(2, **options) as pool:
    assert list(pool.map(work, range(24))) == [x * x for x in range(24)]
    assert waiting.result().exit_code == 0
    while machine() != "attic":
        pass
rows = sorted(map(int, Path("rows").read_text().split()))
assert rows == [*range(-1, 24 if options.get("files") else 0)], rows
