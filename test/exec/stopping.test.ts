/** Which process of a command gets TERM, and when. The programs are Python's, because a real training is. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { run, shell, startedClient, temporaryDirectory, until } from './world.ts'

/** At TERM it asks its worker, which dies of that signal, and prints the answer with the number of signals that it has got. */
const SAVER = `import os, signal, subprocess, sys, time
signals = []
signal.signal(signal.SIGTERM, lambda *_: signals.append(1))
worker = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
print("ready", flush=True)
while not signals: time.sleep(0.01)
print(worker.communicate("saved")[0], len(signals), flush=True)`

/** As torchrun does, it gives its copy a session of its own, and passes TERM to that whole group. */
const LAUNCHER = `import os, signal, subprocess, sys, time
rank = subprocess.Popen([sys.executable, "saver.py"], start_new_session=True)
signal.signal(signal.SIGTERM, lambda *_: rank.poll() is None and os.killpg(rank.pid, signal.SIGTERM))
while rank.poll() is None: time.sleep(0.01)`

/** As accelerate does, it reads the errors of its copy, and passes TERM to all processes. */
const READER = `import os, signal, subprocess, sys
child = subprocess.Popen([sys.executable, "saver.py"], stderr=subprocess.PIPE)
signal.signal(signal.SIGTERM, lambda *_: (signal.signal(signal.SIGTERM, signal.SIG_DFL), os.killpg(0, signal.SIGTERM)))
child.stderr.read()`

/** As uv and npm do, it passes TERM to its child. */
const FORWARDER = `import signal, subprocess, sys, time
child = subprocess.Popen(sys.argv[1:])
signal.signal(signal.SIGTERM, lambda *_: child.terminate())
while child.poll() is None: time.sleep(0.01)`

/** Its worker inherits the handler, and ends only when it is told to. */
const FORKER = `import os, signal, time
parent = os.getpid()
signal.signal(signal.SIGTERM, lambda *_: os.getpid() == parent and os.kill(worker, signal.SIGKILL))
worker = os.fork()
while worker == 0: time.sleep(1)
print("ready", flush=True)
os.wait()
print("saved 1")`

/** It has no handler for TERM. */
const POLLER = `import os, time
print("ready", flush=True)
while not os.path.exists("STOP"): time.sleep(0.01)
print("saved 1")`

const SHARER = `import signal, time
from multiprocessing.shared_memory import SharedMemory
signal.signal(signal.SIGTERM, lambda *_: None)
memory = SharedMemory(create=True, size=1)
print(memory.name, flush=True)
while True: time.sleep(1)`

const succeeds = (program: string, ...args: string[]) => spawnSync(program, args).status === 0
const SANDBOX = 'env --ignore-signal=TERM bwrap --dev-bind / / --unshare-pid env --default-signal'
const hasSandbox = succeeds('sh', '-c', `${SANDBOX} true`)

async function start(script: string, graceMs = 600_000) {
  const folder = temporaryDirectory()
  for (const [name, text] of Object.entries({
    saver: SAVER,
    launcher: LAUNCHER,
    reader: READER,
    forwarder: FORWARDER,
    forker: FORKER,
    poller: POLLER,
    sharer: SHARER,
  }))
    writeFileSync(join(folder, `${name}.py`), text)
  const client = await startedClient(temporaryDirectory(), graceMs)
  const execution = run(client, shell(`cd ${folder}; ${script}`))
  await until(() => execution.text().endsWith('\n'))
  return execution
}

/** A wrapper that has not begun to wait yet would get the signal itself. */
const untilWaiting = (pid: number) =>
  until(() => /do_wait|sigsuspend/.test(readFileSync(`/proc/${pid}/wchan`, 'utf8')))

describe.runIf(succeeds('python3', '--version'))('a program that saves at TERM', () => {
  test.each([
    'exec python3 saver.py',
    'python3 saver.py; echo next',
    'python3 saver.py 2>&1 | tee log; echo next',
    'exec bash -c "exec > >(tee log); python3 saver.py; echo next"',
    'exec python3 launcher.py',
    'python3 launcher.py | tee log; echo next',
    'exec python3 reader.py',
    'exec python3 forwarder.py python3 saver.py',
    'exec python3 forwarder.py python3 launcher.py',
    'exec python3 forwarder.py sh -c "python3 saver.py | tee log; echo next"',
    ...(hasSandbox ? [`exec ${SANDBOX} sh -c "python3 saver.py | tee log; echo next"`] : []),
  ])('gets one, and keeps its other processes: %s', async (script) => {
    const execution = await start(script)
    execution.end('test')
    expect(await execution.ended).toMatchObject({ quiet: true })
    expect(execution.text()).toBe('ready\nsaved 1\n')
  })

  test.each([
    [`bash -c "trap 'echo cleaned; exit' TERM; python3 saver.py; echo next"`, 'cleaned\n'],
    [`bash -c "trap 'echo cleaned' EXIT; python3 saver.py; echo next"`, 'cleaned\n'],
    [
      `bash -c "exec > >(tee log); trap 'sleep 0.1; echo cleaned' EXIT; python3 saver.py; echo next"`,
      'cleaned\n',
    ],
    ['timeout 1000 python3 saver.py', ''],
  ])('has saved before a waiting wrapper handles the signal: %s', async (script, last) => {
    const execution = await start(`exec ${script}`)
    await untilWaiting((await execution.started).pid)
    execution.end('test')
    await execution.ended
    expect(execution.text()).toBe(`ready\nsaved 1\n${last}`)
  })

  test.each([
    ['bash', '', 'poller', 'touch STOP'],
    ['sh', '', 'poller', 'touch STOP'],
    ['sh', 'set -e;', 'saver', 'kill $!'],
    ['bash', 'exec > >(tee log);', 'saver', 'kill $!'],
  ])(
    'is left to the trap of a script that has it in the background: %s %s %s, %s',
    async (shell, first, name, tell) => {
      const execution = await start(
        `exec ${shell} -c '${first} trap "${tell.replace('$', '\\$')}; wait \\$!; echo copied; exit" TERM; python3 ${name}.py & wait $!'`,
      )
      execution.end('test')
      await execution.ended
      expect(execution.text()).toBe('ready\nsaved 1\ncopied\n')
    },
  )

  test('gets it before the forks that it waits for', async () => {
    const execution = await start('exec python3 forker.py')
    await untilWaiting((await execution.started).pid)
    execution.end('test')
    expect(await execution.ended).toMatchObject({ exitCode: 0 })
    expect(execution.text()).toBe('ready\nsaved 1\n')
  })

  test('is killed alone after its grace time, so that its shared memory is removed', async () => {
    const execution = await start('python3 sharer.py 2>/dev/null; echo next', 100)
    const segment = join('/dev/shm', execution.text().trim())
    expect(existsSync(segment)).toBe(true)
    execution.end('test')
    const end = await execution.ended
    expect(end).toMatchObject({ quiet: true })
    expect(end).not.toHaveProperty('termUnixMs')
    expect(existsSync(segment)).toBe(false)
  })
})
