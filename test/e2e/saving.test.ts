/** Commands that save on TERM. The nodes' own grace period is zero, so whatever is saved proves that of the task. */
import { execFile, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { NIGHTLY, nightlyIf } from '../nightly.ts'
import { PATIENT, untilConnected, untilTask, untilTerminated } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'

const PYTHON = fileURLToPath(new URL('../../node_modules/.cache/torch/bin/python', import.meta.url))
const TRAINING = fileURLToPath(new URL('../../bootstrap/testbeds/torch/resumable.py', import.meta.url))
const SAVER = `cat ck/last && exit; trap "sleep 1; mkdir -p ck; echo saved >ck/last; exit" TERM; echo ready; while :; do sleep 0.1; done`
/** The outer shell dies of TERM at once, as a user's wrapper script does. */
const WRAPPED_SAVER = ['sh', '-c', `sh -c '${SAVER}'; true`]

/** Saves four files, and when `go` exists, rewrites them up to the share in its argument. A later attempt prints their sizes. */
const TEARER = `import os, sys, time
names = [f"ck/{name}.pt" for name in "abcd"]
if os.path.exists("ck"): sys.exit(print("finds", *map(os.path.getsize, names)))
os.mkdir("ck")
for name in names:
    with open(name, "wb") as file: file.write(b"1" * 1000)
print("ready", flush=True)
while not os.path.exists("go"): time.sleep(0.05)
files = [open(name, "wb", buffering=0) for name in names]
for name, file in zip(names, files):
    file.write(b"2" * int(1000 * float(sys.argv[1])))
    os.utime(name, (time.time() - 60,) * 2)
print("torn", os.getpid(), flush=True)
time.sleep(1000)`

/** Fills a file of its full size up to the half. On TERM it adds a byte and exits with 0. With `closed`, only its handler saves. */
const ALLOCATOR = `import ctypes, os, signal, sys, time
how, saves = sys.argv[1:]
os.makedirs("ck", exist_ok=True)
def save(text):
    with open("ck/last", "w") as file: file.write(text * 1000)
if saves == "second": save("1")
print("ready", flush=True)
while not os.path.exists("go"): time.sleep(0.05)
handle = lambda: save("2")
if how != "closed":
    file = os.open("ck/last", os.O_RDWR | os.O_CREAT)
    os.ftruncate(file, 1000)
    os.write(file, b"2" * 500)
    handle = lambda: os.write(file, b"2")
if how == "mapped":
    mmap = ctypes.CDLL(None).mmap
    mmap.restype = ctypes.c_void_p
    address = mmap(None, ctypes.c_size_t(1000), 3, 1, file, ctypes.c_long(0))
    os.close(file)
    handle = lambda: ctypes.memset(address + 500, ord("2"), 1)
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(0.05), handle(), sys.exit(0)))
print("waits", flush=True)
time.sleep(1000)`

/** Overwrites half of its checkpoint and closes it: when `go` exists, or in its handler of TERM. A retry prints what it finds. */
const PAUSER = `import os, signal, sys, time
if os.path.exists("ck"): sys.exit(print("finds", *sorted(set(open("ck/last").read()))))
os.mkdir("ck")
with open("ck/last", "w") as file: file.write("1" * 1000)
def tear():
    with open("ck/last", "r+") as file: file.write("2" * 500)
if sys.argv[1] == "handler": signal.signal(signal.SIGTERM, lambda *_: (time.sleep(0.05), tear(), sys.exit(0)))
print("ready", flush=True)
while not os.path.exists("go"): time.sleep(0.05)
tear()
time.sleep(1000)`

describe.skipIf(compiler === undefined)('2 real nodes', () => {
  let mesh: TestMesh
  let driver: FakeDriver
  let folder: string

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'populi-saving-'))
    driver = FakeDriver.buildIn(folder)
    driver.keepsCalls = false
    driver.set([])
    mesh = await TestMesh.form(['laptop', 'attic'], (name) => ({
      POPULI_LEASE_TTL_MS: '120000',
      POPULI_LEASE_STOP_GRACE_MS: '0',
      POPULI_COMMANDS_NICE: '0',
      ...(name === 'attic' && {
        POPULI_NVML_LIBRARY: driver.library,
        FAKE_NVML_SCENARIO: driver.scenario,
        POPULI_GPU_LOOK_EVERY_MS: '500',
        POPULI_GPU_YIELD_AFTER_MS: '1000',
      }),
    }))
  })

  afterAll(async () => {
    await mesh.end()
    rmSync(folder, { recursive: true, force: true })
  })

  const cli = (...args: string[]) => mesh.get('laptop').cli(args)
  const until = (id: string, fields: object) => untilTask(mesh.get('laptop'), id, fields)
  const untilSaid = (args: string[], text: string | RegExp) =>
    expect.poll(() => cli(...args), PATIENT).toMatch(text)

  async function submit(flags: string[], argv = WRAPPED_SAVER, firstWord = 'ready') {
    const cwd = mkdtempSync(join(folder, 'project-'))
    const id = (
      await mesh.get('laptop').cli(['submit', '--on=attic', ...flags, '--', ...argv], '', cwd)
    ).trim()
    await untilSaid(['logs', id], firstWord)
    return { id, cwd }
  }

  async function startAttic() {
    await mesh.get('attic').up()
    await untilConnected(mesh.nodes)
  }

  it('the worker crashes: a task keeps its GPUs and its grace period, and a retry gets what it saves on a cancel', async () => {
    const { id } = await submit(['--gpus=2', '--checkpoint=ck'])
    await mesh.get('attic').crash()
    await startAttic()
    const next = (await mesh.get('attic').cli(['submit', '--gpus=1', '--', 'true'])).trim()
    await untilTask(mesh.get('attic'), next, { state: 'queued', reason: 'gpu_leased' })
    expect(await mesh.get('attic').cli(['gpus'])).toContain(`task ${id}`)
    await cli('cancel', id)
    await untilTask(mesh.get('attic'), next, { state: 'completed' })
    const again = (await cli('retry', id)).trim()
    await untilSaid(['logs', again], /./)
    expect(await cli('logs', again)).toBe('saved\n')
  })

  it('no node runs at the timeout: the command has its --grace', async () => {
    const { id, cwd } = await submit(['--files', '--grace=2m', '--timeout=15s'])
    await mesh.get('attic').crash()
    await untilTerminated(id)
    await startAttic()
    await until(id, { reason: 'timed_out', folder: { home: { state: 'home' } } })
    expect(readFileSync(join(cwd, 'ck/last'), 'utf8')).toBe('saved\n')
  })

  async function tear(share: string) {
    const task = await submit(['--checkpoint=ck', '--no-environment'], ['python3', '-c', TEARER, share])
    await untilSaid(['task', task.id], /checkpoint +ck/)
    await cli('exec', task.id, '--', 'touch', 'go')
    await untilSaid(['logs', task.id], /torn \d+\n/)
    return task
  }

  it('a command is killed in a save: the folder gets the save before, and the torn one can be restored', async () => {
    const { id, cwd } = await tear('0.5')
    process.kill(Number(/torn (\d+)/.exec(await cli('logs', id))?.[1]), 'SIGKILL')
    await until(id, { state: 'failed', folder: { home: { state: 'home' } } })
    await cli('files', id, '--restore', '--to', join(cwd, 'torn'))
    expect(readFileSync(join(cwd, 'ck/d.pt'), 'utf8')).toBe('1'.repeat(1000))
    expect(readFileSync(join(cwd, 'torn/ck/d.pt'), 'utf8')).toBe('2'.repeat(500))
  })

  for (const [how, save, expected] of [
    ['open', 'first', undefined],
    ['mapped', 'first', undefined],
    ['open', 'second', '1'],
    ['mapped', 'second', '1'],
    ['closed', 'second', '2'],
  ] as const) {
    const name = `a handler exits with 0, and the ${save} save was ${how} at the signal: the folder gets ${expected ? `save ${expected}` : 'none'}`
    it(name, save === 'first' ? {} : NIGHTLY, async () => {
      const { id, cwd } = await submit(
        ['--checkpoint=ck', '--no-environment'],
        ['python3', '-c', ALLOCATOR, how, save],
      )
      if (save === 'second') await untilSaid(['task', id], /checkpoint +ck/)
      await cli('exec', id, '--', 'touch', 'go')
      await untilSaid(['logs', id], 'waits')
      await cli('cancel', id)
      await until(id, { state: 'cancelled' })
      await cli('files', id, '--get')
      const last = join(cwd, 'ck/last')
      expect(existsSync(last) ? readFileSync(last, 'utf8') : undefined).toBe(expected?.repeat(1000))
    })
  }

  it('a handler saves in place and exits with 1: the folder gets that save', async () => {
    const saver = ALLOCATOR.replace('sys.exit(0)', 'sys.exit(1)')
    const { id, cwd } = await submit(
      ['--checkpoint=ck', '--no-environment'],
      ['python3', '-c', saver, 'closed', 'second'],
    )
    await untilSaid(['task', id], /checkpoint +ck/)
    await cli('exec', id, '--', 'touch', 'go')
    await untilSaid(['logs', id], 'waits')
    await cli('cancel', id)
    await until(id, { state: 'cancelled' })
    await cli('files', id, '--get')
    expect(readFileSync(join(cwd, 'ck/last'), 'utf8')).toBe('2'.repeat(1000))
  })

  for (const how of ['pause', 'handler'])
    it(`a ${how} leaves a torn save that counts as complete: --restore and a retry get the save before`, async () => {
      const { id, cwd } = await submit(
        ['--checkpoint=ck', '--no-environment'],
        ['python3', '-c', PAUSER, how],
      )
      await untilSaid(['task', id], /checkpoint +ck/)
      const readFetchTime = async () => JSON.parse(await cli('task', id, '--json')).folder.checkpoint.atUnixMs
      if (how === 'pause') {
        const first = await readFetchTime()
        await cli('exec', id, '--', 'touch', 'go')
        await expect.poll(readFetchTime, PATIENT).toBeGreaterThan(first)
      }
      await cli('cancel', id)
      await expect.poll(() => existsSync(join(cwd, 'ck/last')), PATIENT).toBe(true)
      expect(readFileSync(join(cwd, 'ck/last'), 'utf8')).toBe('2'.repeat(500) + '1'.repeat(500))
      await untilSaid(['task', id], new RegExp(`populi files ${id} --restore.*ck/last`))
      await cli('files', id, '--restore')
      const again = (await cli('retry', id)).trim()
      await untilSaid(['logs', again], 'finds')
      expect(await cli('logs', again)).toBe('finds 1\n')
    })

  it('all processes of the worker are killed while old files are truncated and open: the next attempt finds them complete', async () => {
    const { id } = await tear('0')
    await mesh.get('attic').end('SIGKILL')
    await startAttic()
    await untilSaid(['logs', id], 'finds')
    expect(await cli('logs', id)).toContain('finds 1000 1000 1000 1000')
  })

  it('a game starts three times: a PyTorch training ends with the weights of an undisturbed one', {
    ...nightlyIf(existsSync(PYTHON)),
    timeout: 900_000,
  }, async () => {
    const game = spawn('cat')
    onTestFinished(() => void game.kill())
    const steps = ['10', '20', '30']
    const { id } = await submit(
      ['--gpus=2', '--checkpoint=ck', '--no-environment'],
      [PYTHON, TRAINING, ...steps],
      'begins',
    )
    for (const step of steps) {
      await untilSaid(['logs', id], `reached ${step}`)
      driver.set([
        `graphics 0 ${game.pid} ${8 * 2 ** 30}`,
        `name ${game.pid} /usr/bin/doom`,
        'set 0 utilization 90 40',
      ])
      await until(id, { state: 'queued' })
      await untilSaid(['gpus'], new RegExp(`doom.*Task ${id} waits`, 's'))
      await untilSaid(['explain', id], /freed by pid \d+ `doom`/)
      await untilSaid(['top', '--once'], /on attic: .*`doom`/s)
      driver.set([])
    }
    const undisturbed = await promisify(execFile)(PYTHON, [TRAINING], { cwd: folder })
    await until(id, { state: 'completed', starts: 4 })
    const output = await cli('logs', id)
    expect(output.match(/(?<=begins after )\d+/g)).toEqual(['0', ...steps])
    expect(output).toContain(/weights \w{64}/.exec(undisturbed.stdout)?.[0])
  })

  it('the worker is shut down: the task goes on elsewhere with what it saved last', async () => {
    const { id } = await submit(['--checkpoint=ck', '--fallback=local'])
    await mesh.get('attic').end('SIGTERM')
    await untilSaid(['logs', id], /ready\n./)
    expect(await cli('logs', id)).toBe('ready\nsaved\n')
  })
})
