import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import {
  abortOf,
  DONE,
  GPUS,
  NO_ORDERS,
  NODES,
  output,
  result,
  STATUS,
  stateEvent,
} from '../node/control/fake-control.ts'
import { started, temporaryFolder } from '../node/control/harness.ts'

const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))

interface Ended {
  readonly code: number | null
  /** The signal that ended the process, if it did not exit. */
  readonly signal: NodeJS.Signals | null
  readonly out: Buffer
  readonly err: string
}

interface Child {
  readonly process: ChildProcess
  /** Everything on standard error so far. */
  err(): string
  readonly ended: Promise<Ended>
}

function populi(argv: readonly string[], nodeFlags: readonly string[] = []): Child {
  return watched(
    spawn(process.execPath, [...nodeFlags, MAIN, ...argv], { stdio: ['ignore', 'pipe', 'pipe'] }),
  )
}

function watched(child: ChildProcess): Child {
  onTestFinished(() => void child.kill('SIGKILL'))
  const out: Buffer[] = []
  const err: Buffer[] = []
  child.stdout?.on('data', (chunk: Buffer) => out.push(chunk))
  child.stderr?.on('data', (chunk: Buffer) => err.push(chunk))
  const ended = new Promise<Ended>((resolve) => {
    child.on('close', (code, signal) =>
      resolve({ code, signal, out: Buffer.concat(out), err: Buffer.concat(err).toString() }),
    )
  })
  return { process: child, ended, err: () => Buffer.concat(err).toString() }
}

test('status of a running node, through the socket, without loading more of the node than its client', async () => {
  const { dataDir } = await started()
  const hook = join(await temporaryFolder(), 'hook.mjs')
  await writeFile(
    hook,
    `import { registerHooks } from 'node:module'
     const loaded = []
     registerHooks({ load: (url, context, next) => { loaded.push(url); return next(url, context) } })
     process.on('exit', () => process.stderr.write(loaded.join('\\n')))`,
  )
  const { code, out, err } = await populi(['status', '--json', '--data-dir', dataDir], ['--import', hook])
    .ended
  expect(code).toBe(0)
  expect(JSON.parse(out.toString())).toStrictEqual(STATUS)
  expect(err).toContain('/zod/')
  // Each of these modules costs more than everything that the command needs.
  for (const heavy of ['libp2p', 'level', 'pino', 'multiaddr']) expect(err).not.toContain(`/${heavy}/`)
})

test('run: bytes of the command go through unchanged, and its exit code is ours', async () => {
  const { control, dataDir } = await started()
  const bytes = Buffer.from(Uint8Array.from({ length: 70_000 }, (_, index) => index % 256))
  control.onRun = async (_, report) => {
    await report(output('stdout', bytes))
    await report(output('stderr', 'oops\n'))
    await report(result({ state: 'failed', exitCode: 42 }))
  }
  const { code, out, err } = await populi(['run', '-q', '--data-dir', dataDir, '--', 'x']).ended
  expect({ code, err }).toStrictEqual({ code: 42, err: 'oops\n' })
  expect(out.equals(bytes)).toBe(true)
})

test('run: SIGINT cancels the task; a second one ends the process though its output is not read', async () => {
  const { control, dataDir } = await started()
  const aborted = Promise.withResolvers<void>()
  control.onRun = async (_, report, signal) => {
    await report(stateEvent({ state: 'running' }))
    while (!signal.aborted) await report(output('stdout', Buffer.alloc(65_536)))
    aborted.resolve()
  }
  control.cancel = (id) => {
    control.cancelled.push(id)
    return new Promise(() => undefined)
  }
  const child = populi(['run', '--verbose', '--data-dir', dataDir, '--', 'yes'])
  child.process.stdout?.pause()
  await expect.poll(() => control.runs.length).toBe(1)
  await expect.poll(child.err).toBe('populi: task 81 running\n')
  child.process.kill('SIGINT')
  await expect.poll(() => control.cancelled.length).toBe(1)
  // Two signals that arrive together count as one.
  let isAborted = false
  void aborted.promise.then(() => {
    isAborted = true
  })
  const interruptAgain = (): boolean => {
    child.process.kill('SIGINT')
    return isAborted
  }
  await expect.poll(interruptAgain).toBe(true)
  child.process.stdout?.resume()
  expect((await child.ended).signal).toBe('SIGINT')
})

const DRAINED = NODES.map((node) => ({ ...node, orders: { ...NO_ORDERS, maintenance: true } }))

test.each([
  ['SIGINT', ['run', '--verbose', 'x']],
  ['SIGTERM', ['run', '--verbose', 'x']],
  ['SIGHUP', ['run', '--verbose', 'x']],
  ['SIGINT', ['wait', '81']],
  ['SIGINT', ['logs', '-f', '81']],
  ['SIGINT', ['events', '--follow']],
  ['SIGINT', ['gpus', '--watch']],
  ['SIGINT', ['drain', 'attic', '--wait']],
] as const)('%s ends `%j` by that signal, so that a shell stops its loop', async (signal, argv) => {
  const { control, dataDir } = await started()
  const isWaiting = Promise.withResolvers<void>()
  const wait = (until: AbortSignal): Promise<never> => {
    isWaiting.resolve()
    return abortOf(until).then(() => Promise.reject(new CodedError('node.stopping')))
  }
  const cancelled = Promise.withResolvers<void>()
  control.onRun = async (_, report) => {
    await report(stateEvent({ state: 'running' }))
    isWaiting.resolve()
    await cancelled.promise
    await report(result({ state: 'cancelled', exitCode: 0 }))
  }
  control.cancel = async () => {
    cancelled.resolve()
    return DONE
  }
  control.onWait = (_, until) => wait(until)
  control.onLogs = (_, __, until) => wait(until)
  control.onFollow = (_, __, until) => wait(until)
  control.gpus = async () => {
    isWaiting.resolve()
    return GPUS
  }
  control.nodes = async () => {
    isWaiting.resolve()
    return DRAINED
  }
  const child = populi(['--data-dir', dataDir, ...argv])
  await isWaiting.promise
  if (argv[0] === 'run') await expect.poll(child.err).toContain('running')
  child.process.kill(signal)
  expect(await child.ended).toMatchObject({ code: null, signal })
})

test('in a folder that was deleted: what needs no current folder works, and the rest says why not', async () => {
  const { dataDir } = await started()
  const gone = await mkdtemp(join(tmpdir(), 'populi-gone-'))
  const from = (argv: readonly string[]) => {
    const script = 'cd "$1" && rmdir "$1" && shift && "$@"; code=$?; mkdir "$0"; exit $code'
    const child = spawn('sh', ['-c', script, gone, gone, process.execPath, MAIN, ...argv])
    return watched(child).ended
  }
  onTestFinished(() => rm(gone, { recursive: true, force: true }))
  expect(await from(['status', '--json', '--data-dir', dataDir])).toMatchObject({ code: 0, err: '' })
  expect(await from(['status', '--data-dir', 'desk'])).toMatchObject({
    code: 3,
    err: 'populi: the current folder was deleted\n  hint: change to a folder that exists with `cd`, or use absolute paths\n',
  })
})

test('no node: one sentence and one hint', async () => {
  const dataDir = await temporaryFolder()
  expect(await populi(['tasks', '--data-dir', dataDir]).ended).toStrictEqual({
    code: 5,
    signal: null,
    out: Buffer.alloc(0),
    err: `populi: no node is running with the data directory ${dataDir}\n  hint: start it with \`populi up --data-dir ${dataDir}\`\n`,
  })
})
