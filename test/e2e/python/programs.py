"""Each cell is a program of its own, after these lines. It prints the same at home and on the mesh.

At home, `Pool` is a `ProcessPoolExecutor` that forks. For a cell with [in turn], which changes
what a fork would not see, it runs each call at once. A cell with [says TEXT] differs, and says so.
"""

# ruff: noqa: B006, B023, E402, F811, RUF012
import abc
import collections
import dataclasses
import enum
import functools
import os
import random
import sys
import threading
from concurrent.futures import BrokenExecutor
from pathlib import Path

from pools import Pool

pool = Pool(1)


def call(function, *args):
    return pool.submit(function, *args).result()


def show(function, count=3):
    print(list(pool.map(function, range(count))))


# %% Y1: an initializer sets a global
SCALE = 1


def prepare(scale):
    global SCALE
    SCALE = scale


def scaled(x):
    return x * SCALE


pool = Pool(2, initializer=prepare, initargs=[10])
show(scaled)
print(SCALE)

# %% an initializer makes a global that cannot be pickled
import sqlite3


def prepare():
    global db
    db = sqlite3.connect(":memory:")


def query(x):
    return db.execute("select ? + 1", [x]).fetchone()


pool = Pool(1, initializer=prepare)
show(query)

# %% an initializer fills a dict, and an attribute of the function
STATE = {}


def prepare():
    STATE["offset"], work.factor = 5, 3


def work(x):
    return x * work.factor + STATE.get("offset", 0)


pool = Pool(1, initializer=prepare)
show(work)

# %% Y1: a model is loaded once
model, loads = None, 0


def predict(x):
    global model, loads
    if model is None:
        model, loads = {"weight": 2}, loads + 1
    return model["weight"] * x, loads


show(predict)
print(model, loads)

# %% one function writes what another reads
seen = []


def add(x):
    seen.append(x)


def total():
    return sum(seen)


show(add, 5)
print(call(total), seen)

# %% a counter lasts across chunks
count = 0


def step(_):
    global count
    count += 1
    return count


print(list(pool.map(step, range(7), chunksize=3)))

# %% a changed global reaches the next call, and others keep their state [in turn]
history = []


def train():
    history.append(rate)
    return list(history)


calls = []
for power in range(3):
    rate = 10**-power
    calls.append(pool.submit(train))
print([one.result() for one in calls])


# %% a global that is assigned anew starts again [in turn]
def add(x):
    rows.append(x)
    return len(rows)


for _ in range(2):
    rows = []
    show(add)

# %% a cell defines a helper again, and deletes a global [in turn]
bias = 1


def helper(x):
    return x + bias


def work(x):
    return helper(x)


show(work)


def helper(x):
    return x - bias


show(work)
del bias
print(repr(pool.submit(work, 1).exception()))


# %% a generator changes a global during map [in turn]
def inputs():
    global level
    for step in range(3):
        level = step * 10
        yield step


print(list(pool.map(lambda x: x + level, inputs())))

# %% Y2: a sweep changes its settings beside a large global [in turn]
DATA = bytes(80_000)


def train(cfg):
    return cfg["lr"], len(DATA)


cfg, calls = {}, []
for cfg["lr"] in (1, 2, 3, 4):
    calls.append(pool.submit(train, cfg))
print([one.result() for one in calls])

# %% Y2: one element of an array changes, at each size [in turn]
import numpy as np

calls = []
for size in (2, 4095, 4097, 100_000, 1_500_000):
    data = np.zeros(size)
    for data[size // 2] in (1, 2, 1):
        calls.append(pool.submit(np.sum, data))
print([one.result() for one in calls])

# %% a list and a bytearray are reused [in turn]
batch, raw, calls = list(range(100_000)), bytearray(200_000), []
for step in range(3):
    batch[777] = raw[777] = step
    calls += [pool.submit(sum, batch), pool.submit(sum, raw)]
print([one.result() for one in calls])

# %% a global array changes in place [in turn]
import numpy as np

weights, calls = np.ones(300_000), []
for _ in range(3):
    weights *= 2
    calls.append(pool.submit(lambda: weights.sum()))
print([one.result() for one in calls])

# %% a call changes its argument, and the next gets the original
import numpy as np


def double(one, other):
    one *= 2
    return one.sum(), other.sum()


data = np.ones(100_000)
print([call(double, data, data.copy()) for _ in range(4)], data.sum())

# %% a global is a view of another
import numpy as np

grid = np.zeros((3, 4))
column = grid[::-1, 1]


def fill(x):
    column[x] = x + 1
    return grid.tolist()


show(fill)

# %% arrays of every layout
import numpy as np


def same(array):
    return array


grid = np.arange(6).reshape(2, 3)
for one in (grid.T, grid[:, ::2], grid[:0], np.array(3), np.array([{}, 1]), grid.astype("M8[D]")):
    print(repr(call(same, one)))


# %% Y10: a recursive function with lru_cache
@functools.lru_cache(maxsize=64)
def fib(n):
    return n if n < 2 else fib(n - 1) + fib(n - 2)


def work(x):
    return fib(30 + x), tuple(fib.cache_info())


show(work)
show(fib)


# %% a decorator keeps a cache
def memoize(function):
    cache = {}

    @functools.wraps(function)
    def wrapper(x):
        return cache.setdefault(x, function(x)), len(cache)

    return wrapper


@memoize
def square(x):
    return x * x


show(square)


# %% a mutable default
def collect(x, seen=[]):
    seen.append(x)
    return seen


show(collect)


# %% two closures share a counter
def counter():
    count = 0

    def add():
        nonlocal count
        count += 1

    return add, lambda: count


add, read = counter()


def work(_):
    add()
    return read()


show(work)


# %% a cached property, and a lock
class Data:
    loads = 0

    @functools.cached_property
    def rows(self):
        self.loads += 1
        return [1, 2, 3]


data, lock = Data(), threading.Lock()


def work(x):
    with lock:
        return data.rows[x], data.loads


show(work)

# %% a global generator of random goes on
rng = random.Random(7)


def draw(_):
    return rng.random()


show(draw)
print(rng.random())

# %% a global generator of numpy goes on, also inside an object
import numpy as np

rng = np.random.default_rng(7)
sampler = {"rng": rng}


def draw(_):
    return rng.random()


def sample(_):
    return sampler["rng"].random()


show(draw)
show(sample)

# %% the script seeds numpy
import numpy as np

np.random.seed(3)


def draw(_):
    return np.random.rand()


show(draw)


# %% an initializer seeds random
def draw(_):
    return random.random()


def prepare():
    random.seed(5)


pool = Pool(1, initializer=prepare)
show(draw)

# %% functions that were imported from random use the generator of their module
from random import randint

import numpy as np
from numpy.random import rand


def draw(seed):
    random.seed(seed)
    np.random.seed(seed)
    return randint(0, 10**9), rand()


show(draw)

# %% generators as arguments
import numpy as np


def draw(rng):
    return rng.random()


rng = np.random.default_rng(1)
print(list(pool.map(draw, [rng, rng, *rng.spawn(2)])))

# %% a class counts its objects, and the caller's stays as it is
LIMIT = 1


class Run:
    count = 0

    def __init__(self, _):
        Run.count += 1
        self.number = Run.count

    def limit(self):
        return LIMIT


runs = list(pool.map(Run, range(3)))
LIMIT = 2
print([(run.number, run.limit(), type(run) is Run) for run in runs], Run.count)


# %% a class holds the settings [in turn]
class Config:
    rate, steps = 0, 0


def train():
    Config.steps += 1
    return Config.rate, Config.steps


for Config.rate in (1, 2, 3):
    print(call(train))


# %% a cell defines a class again [in turn]
class Net:
    def size(self):
        return 1


old = Net()
print(call(old.size))


class Net:
    def size(self):
        return 2


print(call(lambda: (old.size(), Net().size(), isinstance(old, Net))))


# %% dataclasses with slots, as keys and results
@dataclasses.dataclass(frozen=True, slots=True)
class Point:
    x: int
    y: int = 0


NAMES = {Point(1): "one"}


def move(x):
    return dataclasses.replace(Point(x), y=2), NAMES.get(Point(x)), dataclasses.asdict(Point(x))


show(move)


# %% enums and named tuples
class Mode(enum.Enum):
    TRAIN, TEST = 0, 1

    def other(self):
        return Mode(1 - self.value)


Score = collections.namedtuple("Score", "mode value")


def score(mode):
    return Score(mode.other(), mode is Mode.TRAIN)


print(call(score, Mode.TRAIN), call(score, Mode.TEST).mode is Mode.TRAIN)


# %% abstract classes, super and properties
class Base(abc.ABC):
    @abc.abstractmethod
    def size(self):
        return 1

    @classmethod
    def make(cls, x):
        return cls().double + x


class Large(Base):
    def size(self):
        return super().size() + 1

    @property
    def double(self):
        return 2 * self.size()


show(Large.make)
print(type(pool.submit(Base).exception()))

# %% subclasses register themselves
MODELS = []


class Model:
    def __init_subclass__(cls):
        MODELS.append((cls.name, cls))


class Small(Model):
    name = "small"


class Large(Model):
    name = "large"


def names(model):
    return [(name, isinstance(model, kind)) for name, kind in MODELS]


print(call(names, Small()), call(names, Large()))


# %% a metaclass makes singletons
class Singleton(type):
    made = {}

    def __call__(cls):
        return Singleton.made.setdefault(cls, super().__call__())


class Counter(metaclass=Singleton):
    count = 0


def step(_):
    Counter().count += 1
    return Counter().count


show(step)

# %% an optimizer that a later call uses changes the weights of the model
import numpy as np

model = {"weights": np.zeros(3)}
optimizer = [model["weights"]]


def shift(_):
    model["weights"] += 1
    return model["weights"].sum()


def step(_):
    optimizer[0] *= 2


show(shift)
show(step)
show(shift)

# %% changed settings still refer to the same cache [in turn]
cache = []
settings = {"cache": cache}


def work():
    settings["cache"].append(settings["rate"])
    return list(cache)


for rate in (1, 2, 3):
    settings = {"cache": cache, "rate": rate}
    print(call(work))

# %% a sentinel, a partial and singledispatch
MISSING = object()


@functools.singledispatch
def kind(value):
    return "other"


@kind.register
def _(value: int):
    return "int"


def work(first, x, default=MISSING):
    return kind(first), kind(x), default is MISSING


show(functools.partial(work, "a"))

# %% the precision of decimal, the limit of recursion and the arguments of the script
import decimal

decimal.getcontext().prec = 5
sys.setrecursionlimit(5000)
sys.argv[1:] = ["--rate", "3"]


def deep(n):
    return deep(n - 1) if n else (decimal.Decimal(1) / 3, sys.argv[1:])


print(call(deep, 3000))


# %% Y11: an exception has its attributes, and its traceback the file and the source
class Diverged(ValueError):
    pass


def train(step):
    error = Diverged("loss is nan")
    error.step = step
    raise error


error = pool.submit(train, 4).exception()
print(type(error) is Diverged, error.step)
print([line.split("/")[-1] for line in str(error.__cause__).splitlines() if "train" in line])
print("    raise error" in str(error.__cause__))

# %% map raises in the middle, and the state survives it
done = []


def invert(x):
    done.append(x)
    return 1 / (1 - x), len(done)


try:
    show(invert, 2)
except ZeroDivisionError as error:
    print(error, call(invert, 3))

# %% Y11: a failing initializer and a crash break the pool
print(isinstance(pool.submit(os._exit, 1).exception(), BrokenExecutor))
pool = Pool(1, initializer=int, initargs=["x"])
print(isinstance(pool.submit(abs, 1).exception(), BrokenExecutor))

# %% Y7: the files of a call are there with its result
import numpy as np


def save(x):
    os.makedirs("out/deep", exist_ok=True)
    np.save("out/deep/model.npy", [x])
    return "out/deep/model.npy"


pool = Pool(1, files=True)
print([np.load(call(save, x)) for x in range(3)])
pool.shutdown()
print(os.listdir("out/deep"))


# %% files that the caller has moved or edited do not come again
def save(name):
    Path(name).write_text("made")


pool = Pool(1, files=True)
call(save, "a.txt")
os.rename("a.txt", "best.txt")
call(save, "b.txt")
Path("b.txt").write_text("edited")
pool.shutdown()
print([(path.name, path.read_text()) for path in sorted(Path().glob("*.txt"))])


# %% three processes append to one table, in copies and in a shared folder
def log(x):
    with open("rows.csv", "a") as file:
        print(x % 2, file=file)


for is_shared in (False, True):
    Path("rows.csv").write_text("header\n")
    with Pool(3, files=True, shared_folder=is_shared) as pool:
        show(log, 40)
    print(sorted(Path("rows.csv").read_text().split()), list(Path().glob("rows*")))


# %% a file beside the script, and one that a call deletes
def rotate(x):
    Path(f"{x}.pt").write_text((Path(__file__).parent / "input").read_text())
    Path(f"{x - 1}.pt").unlink(missing_ok=True)


Path("input").write_text("data")
pool = Pool(1, files=True, delete=True)
show(rotate)
print([(path.name, path.read_text()) for path in Path().glob("*.pt")])

# %% Y3: later processes have the first version of a module [says only a new pool gets: net.py]
Path("net.py").write_text("def version(): return 1")
import net

pool = Pool(1, files=True)
call(Path("first").write_text, "result")
Path("net.py").write_text("def version(): return 22")
pool.submit(os._exit, 1).exception()
assert (call(net.version), call(Path("first").read_text)) == (1, "result")

# %% a value of a module is changed [says has changed config.cfg.rate]
Path("config.py").write_text("class Config:\n  rate = 1\ncfg = Config()")
import config

config.cfg.rate = 2
pool = Pool(1, files=True)
call(lambda: config.cfg.rate)

# %% the script sets a variable [says lacks the variable SPEED]
os.environ["SPEED"] = "fast"
call(lambda: os.getenv("SPEED", "slow"))

# %% a global is looked up by its name [says `globals` in a call]
RATE = 2
call(lambda: globals().get("RATE", 1))

# %% both sides change one dict [says both changed `cfg`]
cfg = {"scale": 1}
call(lambda: cfg.update(scale=10))
cfg["rate"] = 2
call(lambda: cfg["scale"])

# %% an absolute path into the folder [says its copy has another path]
pool = Pool(1, files=True)
assert not call(Path(__file__).parent.exists)

# %% Y12: a trial of Optuna as an argument [says copy of the Optuna study]
import optuna

pool.submit(repr, optuna.create_study().ask()).exception()


# %% the script resets a model that calls have loaded [in turn]
def predict(_):
    global model
    model = model or f"model {name}"
    return model


name, model = "a", None
show(predict)
name, model = "b", None
show(predict)

# %% a small slice of a large global
import numpy as np

weights = np.zeros(500_000)
bias = weights[:2]


def step(_):
    bias[:] += 1
    return weights.sum()


show(step)


# %% classes are looked at
class Settings:
    rate, batch, momentum = 1, 2, 3


class Size(enum.Enum):
    SMALL = TINY = 1


@dataclasses.dataclass
class Run:
    name: str


def describe():
    is_required = dataclasses.fields(Run)[0].default is dataclasses.MISSING
    return [name for name in vars(Settings) if name[0] != "_"], [*Size.__members__], is_required


print(call(describe))

# %% a loop clears a list that only calls fill [says `seen` is unchanged in this program]
seen = []


def trial():
    seen.clear()
    call(lambda: seen.append(1))


for _ in range(2):
    trial()

# %% a late seed [says after the first call reaches no process]
call(abs, 1)
random.seed(0)
call(random.random)

# %% a set is numbered [says may have another order]
WORDS = {"a", "b", "c"}
call(lambda: list(WORDS).index("a"))

# %% the data is ignored by git [says not uploaded: ]
Path(".gitignore").write_text("data")
Path("data").write_text("set")
pool = Pool(1, files=True)
assert not call(os.path.exists, "data")

# %% a pool without a folder looks for files [says without Executor(files=True)]
call(lambda: list(Path().glob("*.py")))

# %% the script changes its folder [says after chdir]
pool = Pool(1, files=True)
os.chdir("..")
call(os.listdir)

# %% warnings are errors
import warnings

warnings.simplefilter("error", UserWarning)
print(repr(pool.submit(warnings.warn, "careful").exception()))

# %% a module is edited after its import [says was edited after its import]
Path("net.py").write_text("def version(): return 1")
import net

Path("net.py").write_text("def version(): return 2")
call(abs, 1)


# %% a cache was filled at home [says the cache of split is not sent]
@functools.cache
def split():
    return random.random()


assert split() != call(split)

# %% a call lacks the file of another process [says does not see the files]
pool = Pool(2, files=True)
pids = set()
while len(pids) < 2:
    pids |= {one.result() for one in [pool.submit(os.getpid) for _ in range(8)]}
call(Path("made").write_text, "text")
while all(list(pool.map(os.path.exists, ["made"] * 8))):
    pass

# %% a setting of a library [says `gc.set_threshold` here does not reach]
import gc

gc.set_threshold(99)
call(lambda: gc.get_threshold())

# %% display options give no warning
import numpy as np

np.set_printoptions(precision=2)
print(np.array([call(abs, 1 / 3)]))

# %% logging is set up here [says `logging.basicConfig` here does not reach]
import logging

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("training")
call(lambda: log.getEffectiveLevel())

# %% an object is imported from a module that uses it too [says gets a copy of `CONFIG`]
Path("util.py").write_text("CONFIG = {}\ndef rate():\n return CONFIG.get('rate')")
from util import CONFIG, rate

pool = Pool(1, files=True)
call(lambda: CONFIG.update(rate=5) or rate())

# %% the generator of a module is seeded [says a seed here does not reach `util.rng`]
Path("util.py").write_text("import random\nrng = random.Random(0)\ndraw = lambda: rng.random()")
import util

util.rng.seed(7)
pool = Pool(1, files=True)
call(lambda: util.draw())

# %% only a module uses logging [says `logging.basicConfig` here does not reach]
Path("util.py").write_text("import logging\ndef train():\n logging.info('step')")
import logging

import util

logging.basicConfig(level=logging.INFO)
pool = Pool(1, files=True)
call(util.train)

# %% a function of a module is replaced [says `random.random` here does not reach]
random.random = int
call(lambda: random.random())

# %% a method makes a setting [says `gc.set_threshold` here does not reach]
import gc


def configure():
    gc.set_threshold(99)


class Experiment:
    def __init__(self):
        configure()


experiment = Experiment()
call(lambda: gc.get_threshold())

# %% a module of the project makes a setting [says `gc.set_threshold` here does not reach]
Path("util.py").write_text("def prepare():\n import gc\n gc.set_threshold(99)")
import gc

from util import prepare

prepare()
call(lambda: gc.get_threshold())

# %% a text makes a setting [says `exec` here does not reach]
exec("random.random = int")
call(lambda: random.random())

# %% a pool without a folder makes a file [says model-1 is on the machine of the process]
call(Path("model-1").touch)

# %% it writes a file of an earlier run [says earlier/log is on the machine of the process]
call(lambda: Path("earlier/log").write_text("new"))

# %% it overwrites a computed path [says earlier/log is on the machine of the process]
call(os.system, "echo newer > earlier/log")

# %% the project file has an array [says a pool ignores `array` of the project file]
Path("populi.project.toml").write_text('array = "1-3"')
assert Pool(1).submit(abs, -1).result() == 1

# %% slices of a large array overlap
import numpy as np

arrays = [np.zeros(400_000, kind) for kind in (float, object, "U3", "datetime64[s]")]
heads, windows = [one[:4] for one in arrays], [one[2:6] for one in arrays]


def fill():
    for head in heads:
        head[:] = 7
    return [one.tolist() for one in windows]


print(call(fill))

# %% a view of an array with permuted axes [says arrives as a copy]
import numpy as np

plane = (np.ones((2, 3, 4)).transpose(1, 0, 2) * 2)[0]
call(lambda: plane.sum())

# %% a pool follows edits [in turn]
Path("rate").write_text("1")
pool = Pool(1, files=True, follow_edits=True)
print(call(Path("rate").read_text))
Path("rate").write_text("22")
if os.environ["POOL"] == "mesh":
    pool.submit(os._exit, 0).exception()
print(call(Path("rate").read_text))

# %% the snapshot of a pool has expired [says takes the folder as it is now]
pool = Pool(1, files=True)
call(abs, 1)
pool._pool._request["folder"]["snapshot"] = "1"
Path("rate").write_text("2")
pool.submit(os._exit, 0).exception()
assert call(Path("rate").read_text) == "2"
