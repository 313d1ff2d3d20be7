/**
 * Lets Python log the paths that a program computes, which no scan at home can find (ADR 0144). It uses an audit hook, and wraps the three
 * functions of `os` that test a path, which raise no audit event.
 *
 * Each entry of the log and of the plan is a letter, a path and NUL. The log has `m` for a missing path, `r` for one that was read or
 * listed, and `w` for one that was written. The plan has `s` for an outside path that was sent. Both have `p` for the placeholder of an output.
 */

import { LIMITS, OUTSIDE_FOLDER } from '../../../../base/index.ts'
import { SYSTEM_TREES } from '../../core/same-path.ts'

export const WATCH_HOOK = `import atexit, os, sys

def watch(log, plan):
    # A test may replace these with mocks, and count their calls.
    real_stat, real_open, abspath, dirname = os.stat, open, os.path.abspath, os.path.dirname
    start = os.getcwd() + "/"
    system = tuple(one + "/" for one in [sys.prefix, sys.base_prefix] + ${JSON.stringify(SYSTEM_TREES.map((name) => `/${name}`))})
    sent = tuple(one[1:] + "/" for one in plan if one[:1] == "s") + (os.path.expanduser("~/."),)
    placeholders = {one[1:] for one in plan if one[:1] == "p"}
    programs = set(os.environ.get("PATH", "").split(":"))
    seen, counts = set(), {}

    # PyTorch alone tries a hundred places for its libraries.
    def is_importing_package():
        frame = sys._getframe()
        while frame and frame.f_code.co_name != "<module>":
            frame = frame.f_back
        return frame and "-packages/" in frame.f_code.co_filename and frame.f_globals.get("__name__") != "__main__"

    def record(kind, path):
        try:
            if counts.get(kind, 0) >= ${LIMITS.loggedPathsMax}:
                return
            path = abspath(os.fsdecode(path))
            below = path + "/"
            is_in_copy = below.startswith(start) and "/${OUTSIDE_FOLDER}/" not in path
            is_cached = is_in_copy and "/.cache/" in path[len(start) - 1:]
            if kind in "rw" and not is_cached and (is_in_copy or below.startswith(sent)):
                return
            if path == log or below.startswith(system) or "/__pycache__/" in below or "-packages/" in below:
                return
            crowd = (kind, dirname(path))
            if crowd[1] in programs or (kind, path) in seen or counts.get(crowd, 0) >= ${LIMITS.inputCrowdMax} or is_importing_package():
                return
            seen.add((kind, path))
            for key in (kind, crowd):
                counts[key] = counts.get(key, 0) + 1
            if real_stat(log).st_size < ${LIMITS.watchLogBytesMax}:
                with real_open(log, "ab") as file:
                    file.write(os.fsencode(kind + path + "\\0"))
        except (OSError, TypeError, ValueError):
            pass

    def record_use(path):
        try:
            real_stat(path)
            record("r", path)
        except OSError:
            record("m", path)
        except (TypeError, ValueError):
            pass

    def audit(event, arguments):
        if event not in {"open", "os.listdir", "os.scandir", "os.chdir", "os.rename", "sqlite3.connect"}:
            return
        if event == "os.rename":
            record("w", arguments[1])
        elif event == "sqlite3.connect":
            # SQLite makes an empty database in the place of a missing one.
            name = os.fsdecode(arguments[0])
            record("w", name[5:].partition("?")[0] if name.startswith("file:") else name)
        elif event == "open" and arguments[2] & os.O_CREAT:
            record("w", arguments[0])
        else:
            record_use(arguments[0])

    # A function would become a method in a class that has it as an attribute, as in pathlib of Python 3.10.
    class Wrapper:
        def __init__(self, real):
            self.real = real

        def __call__(self, *words, **options):
            try:
                found = self.real(*words, **options)
            except OSError as error:
                # realpath tries each folder above a path, and glob tests a plain name with lexists.
                is_meant = self.real is real_stat or sys._getframe(1).f_code.co_name == "lexists"
                if is_meant and options.get("dir_fd") is None:
                    record("m", error.filename)
                raise
            if found is False and words:
                record_use(words[0])
            elif placeholders and self.real is real_stat and words and str(words[0]).rstrip("/") in placeholders:
                record("p", words[0])
            # A program may skip its work because it finds a stamp file.
            elif self.real is real_stat and words and found.st_mode >> 12 == 8 and ".cache/" in str(words[0]):
                record("r", words[0])
            return found

        def __getattr__(self, name):
            return getattr(self.real, name)

        def __reduce__(self):
            return getattr, (Os(), self.real.__name__)

    class Os:
        def __reduce__(self):
            return __import__, ("os",)

    os.stat, os.lstat, os.access = wrappers = [Wrapper(one) for one in (os.stat, os.lstat, os.access)]
    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids):
        functions.update([one for one in wrappers if one.real in functions])
    sys.addaudithook(audit)
    # An import passes over a missing folder without any of these calls.
    atexit.register(lambda: [record_use(one) for one in sys.path if one])

here = os.path.dirname(os.path.abspath(__file__))
sys.path[:] = [one for one in sys.path if one != here]
try:
    if hasattr(sys, "addaudithook"):
        with open(os.path.join(here, "plan"), "rb") as file:
            watch(os.path.join(here, "log"), os.fsdecode(file.read()).split("\\0"))
except OSError:
    pass

# This module has hidden that of the system or the user.
hiding = sys.modules.pop("sitecustomize")
try:
    import sitecustomize
except ImportError as error:
    sys.modules["sitecustomize"] = hiding
    if getattr(error, "name", "sitecustomize") != "sitecustomize":
        raise
`
