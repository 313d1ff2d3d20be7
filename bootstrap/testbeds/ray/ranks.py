"""For test/e2e/ray.test.ts: runs a task on each node of the cluster."""

import json
import os
import signal
import sys
from pathlib import Path

import ray
from rank import rank
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy


def ranks() -> list[str]:
    places = [NodeAffinitySchedulingStrategy(n["NodeID"], False) for n in ray.nodes()]
    task = ray.remote(rank)
    calls = [task.options(scheduling_strategy=place).remote() for place in places]
    return sorted(ray.get(calls))


ray.init()
report = {
    "ranks": ranks(),
    "cores": ray.cluster_resources()["CPU"],
    "memoryGib": ray.cluster_resources()["memory"] / 2**30,
    "mode": os.environ["RAY_AUTH_MODE"],
    "token": os.environ["RAY_AUTH_TOKEN"],
}
try:
    print(json.dumps(report))
    if sys.argv[1] == "wait":
        signal.pause()
    sys.exit(int(Path(sys.argv[1]).read_text()))
except KeyboardInterrupt:
    print("saved on", *ranks())
