"""The measurements of `npm run bench -- python`. Prints one line of JSON."""

import contextlib
import json
import statistics
import sys
import time

import populi

WORKERS = 2


def nothing(_):
    return None


def timed_ms(action):
    begin = time.perf_counter()
    action()
    return (time.perf_counter() - begin) * 1000


def main(data_dir, calls, rounds, peer):
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(populi.Executor(WORKERS, on="n2", data_dir=data_dir))
        ways = {
            "ours": (
                lambda: list(pool.map(nothing, range(calls))),
                lambda: pool.submit(nothing, 0).result(),
            )
        }
        report = {"ours": {"firstCallMs": timed_ms(ways["ours"][1])}}
        if peer:
            import distributed

            client = distributed.Client(
                n_workers=WORKERS, threads_per_worker=1, host="127.0.0.1", dashboard_address=None
            )
            stack.enter_context(client)
            ways["peer"] = (
                lambda: client.gather(client.map(nothing, range(calls), pure=False)),
                lambda: client.submit(nothing, 0, pure=False).result(),
            )
            report["peer"] = {"name": "dask", "version": distributed.__version__}
        times = {name: [] for name in ways}
        for _ in range(rounds + 1):
            for name, (many, one) in ways.items():
                # The single calls come last, so that they absorb what the many leave to clean up.
                many_ms = timed_ms(many)
                times[name].append((many_ms, statistics.median(timed_ms(one) for _ in range(100))))
        for name, (_, *warm) in times.items():
            many_ms, one_ms = map(statistics.median, zip(*warm, strict=True))
            report[name].update(calls=calls, timeMs=many_ms, warmCallMs=one_ms)
    print(json.dumps(report))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:])
