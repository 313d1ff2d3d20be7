"""Each machine of a group with `--ray` runs this in place of the command (ADR 0092).

It is sent with the task, and needs only the standard library of Python 3.9. Its arguments are
its settings as JSON, and the command. The head listens on the port of the group. Each other
machine connects, and they exchange lines of JSON:

    other: its proof, name and versions
    head: the address of Ray
    other: it has joined
    head: closes the connection at the end
"""

# ruff: noqa: E402
import sys

# A file of the project, such as signal.py, must not replace a module of the launcher.
sys.path = [folder for folder in sys.path if folder]

import contextlib
import hashlib
import importlib.metadata
import json
import os
import platform
import select
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from typing import Any, NoReturn

OLDEST = (2, 40)
FIRST_WITH_TOKEN = (2, 52)
# Ray gives its agents 15 s, with no setting (its issue 65983). That is too little
# for the first start in a new environment on a busy machine.
STARTS_MAX = 3
TOO_SLOW = b"timed out during startup"

# No option of Ray switches these two servers off. The API server contacts the metadata
# addresses of clouds even without usage statistics, and the other one takes port 10001.
RAY_PROGRAM = """
import sys
sys.path = [folder for folder in sys.path if folder]
from ray._private.node import Node
from ray.scripts.scripts import main
Node.start_api_server = Node.start_ray_client_server = lambda *_, **__: None
main()
"""

SETTINGS = json.loads(sys.argv[1])
COMMAND = sys.argv[2:]
HEAD, PORT = os.environ["POPULI_HEAD"], int(os.environ["POPULI_PORT"])
TOKEN = os.environ.pop("POPULI_RAY_TOKEN")
PROOF = hashlib.sha256(f"proof {TOKEN}".encode()).hexdigest()
# Older versions use the folder of the head on every machine, so all get the same name.
NAME = "populi-ray-" + hashlib.sha256(TOKEN.encode()).hexdigest()[:8]
FOLDER = os.path.join(os.environ.get("RAY_TMPDIR") or "/tmp", NAME)


def say(text: str) -> None:
    print(f"populi: {text}", file=sys.stderr, flush=True)


def fail(text: str, code: int = 1) -> NoReturn:
    say(text)
    sys.exit(code)


def on_signals(handler: Any) -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, handler)


def versions() -> str:
    try:
        version = importlib.metadata.version("ray")
    except importlib.metadata.PackageNotFoundError:
        how = 'add it to the project with "uv add ray", or install it with pip'
        fail(f"Ray is not installed for {sys.executable}; {how}", 127)
    numbers = tuple(int(part) for part in version.split(".")[:2])
    if numbers < OLDEST:
        needed = "ray>={}.{}".format(*OLDEST)
        fail(f'Ray {version} of {sys.executable} is too old; install "{needed}"')
    if numbers < FIRST_WITH_TOKEN and os.environ["POPULI_RANK"] == "0":
        risk = "lets everybody in this network run commands"
        say(f'warning: Ray {version} {risk}; "ray>=2.52" asks for a token')
    return f"Ray {version} with Python {platform.python_version()}"


def set_variables() -> None:
    env = os.environ
    env.pop("POPULI_RAY_LAUNCHER", None)
    env.pop("RAY_ADDRESS", None)
    # With the usual folder, ray.init() of the machine's owner would find this cluster.
    env.update(RAY_TMPDIR=FOLDER, RAY_AUTH_TOKEN=TOKEN, RAY_USAGE_STATS_ENABLED="0")
    env.setdefault("RAY_AUTH_MODE", "token")
    # Each machine has the project already. Ray would upload and install it once more.
    env.setdefault("RAY_ENABLE_UV_RUN_RUNTIME_ENV", "0")
    # Some versions refuse two lists of GPUs that differ.
    if env.get("HIP_VISIBLE_DEVICES") and env.get("CUDA_VISIBLE_DEVICES") == "":
        del env["CUDA_VISIBLE_DEVICES"]


def variables_of_ray() -> dict[str, str]:
    env = dict(os.environ, AUTOSCALER_METRIC_PORT="0")
    # Ray passes on the head's paths, but the project has another one on each machine.
    scripts = [word for word in COMMAND[:3] if word.endswith(".py")]
    script = next(filter(os.path.isfile, scripts), "")
    project = os.path.abspath(os.path.dirname(script))
    env["PYTHONPATH"] = ":".join(filter(None, [project, env.get("PYTHONPATH")]))
    # The default is meant for one process, and Ray starts one for each core.
    if env.get("OMP_NUM_THREADS") == str(SETTINGS.get("cores")):
        del env["OMP_NUM_THREADS"]
    return env


def processes_of(session: int) -> dict[int, str]:
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as file:
            name, _, rest = file.read().partition(b"(")[2].rpartition(b")")
            fields = rest.split()
            if fields and fields[0] != b"Z" and int(fields[3]) == session:
                found[int(pid)] = name.decode(errors="replace")
    return found


def kill_session(session: int) -> None:
    # "ray stop" would end every Ray of this account.
    while processes := processes_of(session):
        for pid in processes:
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.02)


def show_end_of(*path: str) -> None:
    with contextlib.suppress(OSError), open(os.path.join(FOLDER, *path), "rb") as file:
        sys.stderr.buffer.writelines(file.readlines()[-20:])


@contextlib.contextmanager
def ray_node(address: str, *role: str) -> Iterator[int]:
    """Runs Ray in a session of its own, which Ctrl-C does not reach."""
    options = [*role, f"--node-ip-address={address}", f"--temp-dir={FOLDER}/ray"]
    # Free ports instead of the usual ones, which another Ray may have or want.
    for port in ("min-worker", "max-worker", "dashboard-agent-listen"):
        options.append(f"--{port}-port=0")
    options.append(f"--num-gpus={SETTINGS['gpus']}")
    if "cores" in SETTINGS:
        options.append(f"--num-cpus={SETTINGS['cores']}")
    if "objectStoreBytes" in SETTINGS:
        options.append(f"--object-store-memory={SETTINGS['objectStoreBytes']}")
        options.append(f"--memory={SETTINGS['memoryBytes']}")
    try:
        os.makedirs(FOLDER, 0o700, exist_ok=True)
        if os.lstat(FOLDER).st_uid != os.getuid():
            raise PermissionError("it belongs to another account")
    except OSError as error:
        fail(f"Ray cannot use {FOLDER} ({error}); name another place in RAY_TMPDIR")
    session, has_failed = None, False
    try:
        for attempt in range(1, STARTS_MAX + 1):
            with open(os.path.join(FOLDER, "start.log"), "w+b") as log:
                start = subprocess.Popen(
                    [sys.executable, "-c", RAY_PROGRAM, "start", *options],
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    env=variables_of_ray(),
                    start_new_session=True,
                )
                session = start.pid
                has_failed = start.wait() != 0
                log.seek(0)
                if not has_failed or TOO_SLOW not in log.read():
                    break
            if attempt < STARTS_MAX:
                say("Ray took too long to start, and is started again")
                kill_session(session)
        if has_failed:
            show_end_of("start.log")
            logs = f"{SETTINGS['node']} keeps its logs in {FOLDER}"
            fail(f"Ray did not start; the lines above say why, and {logs}")
        yield start.pid
    finally:
        on_signals(signal.SIG_IGN)
        if session is not None:
            kill_session(session)
        if not has_failed:
            shutil.rmtree(FOLDER, ignore_errors=True)


def send(link: socket.socket, message: object) -> None:
    with contextlib.suppress(OSError):
        link.sendall(json.dumps(message).encode() + b"\n")


def receive(link: socket.socket) -> Any:
    """Returns None when the other side has ended."""
    with contextlib.suppress(OSError, ValueError), link.makefile("rb") as file:
        return json.loads(file.readline(4096))
    return None


def meet_others(own: str) -> list[socket.socket]:
    links: list[socket.socket] = []
    family = socket.AF_INET6 if ":" in HEAD else socket.AF_INET
    with socket.create_server((HEAD, PORT), family=family) as server:
        while len(links) < int(os.environ["POPULI_MACHINES"]) - 1:
            link, _ = server.accept()
            link.settimeout(5)
            hello = receive(link)
            if not isinstance(hello, dict) or hello.get("proof") != PROOF:
                link.close()
                continue
            if hello["versions"] != own:
                other = f"{hello['node']} has {hello['versions']}"
                how = 'install the same on both, as "--files -- uv run" does'
                fail(f"{SETTINGS['node']} has {own}, and {other}; {how}")
            link.settimeout(None)
            links.append(link)
    return links


def run_command() -> int:
    # The command gets these signals too, and may need Ray to save its work.
    on_signals(lambda *_: None)
    try:
        code = subprocess.call(COMMAND)
    except OSError as error:
        code = 127 if isinstance(error, FileNotFoundError) else 126
        fail(f'"{COMMAND[0]}" cannot be started: {error.strerror}', code)
    return code if code >= 0 else 128 - code


def lead(own: str) -> int:
    links = meet_others(own)
    with socket.socket(links[0].family) as probe:
        probe.bind(("", 0))
        port = probe.getsockname()[1]
    address = f"[{HEAD}]:{port}" if ":" in HEAD else f"{HEAD}:{port}"
    with ray_node(HEAD, "--head", f"--port={port}", "--include-dashboard=false"):
        try:
            for link in links:
                send(link, address)
            # The group fails with the error of a machine that has not joined.
            if not all(receive(link) for link in links):
                signal.pause()
            os.environ["RAY_ADDRESS"] = address
            return run_command()
        finally:
            for link in links:
                link.close()


def reach_head() -> socket.socket:
    """The head may still be installing the project, and then refuses connections."""
    began = time.monotonic()
    has_said = False
    firewall = f"a firewall must allow connections to {HEAD} on all ports"
    while True:
        try:
            link = socket.create_connection((HEAD, PORT), timeout=5)
            link.settimeout(None)
            return link
        except OSError as error:
            waited = time.monotonic() - began
            if waited > SETTINGS["waitSeconds"]:
                fail(f"the head did not answer ({error}); {firewall}")
            if waited > 20 and not has_said:
                say(f"still waiting for the head ({error}); {firewall}")
                has_said = True
            time.sleep(0.1)


def follow(own: str) -> int:
    """Ends without an error when the head ends, so that its exit code counts."""
    link = reach_head()
    send(link, {"proof": PROOF, "node": SETTINGS["node"], "versions": own})
    address = receive(link)
    if address is None:
        return 0
    with ray_node(link.getsockname()[0], f"--address={address}") as session:
        signal.signal(signal.SIGINT, lambda *_: None)
        send(link, True)
        is_running = True
        while not select.select([link], [], [], 1)[0]:
            if not is_running:
                show_end_of("ray", "session_latest", "logs", "raylet.err")
                fail('Ray has ended on this machine, by a crash or by "ray stop"')
            is_running = "raylet" in processes_of(session).values()
    return 0


on_signals(lambda number, _: sys.exit(128 + number))
set_variables()
sys.exit((lead if os.environ["POPULI_RANK"] == "0" else follow)(versions()))
