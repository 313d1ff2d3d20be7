import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest'
import {
  type CodedError,
  createNode,
  type EmbeddedNode,
  type FunctionCall,
  initNode,
  silentLogger,
  TaskError,
} from '../../src/index.ts'
import { functionsOf, SETTINGS } from './support/embedding-functions.ts'

const WAIT_MS = 120_000
const folder = mkdtempSync(join(tmpdir(), 'populi-embedding-'))
const journal = join(folder, 'journal')

/** The functions that ran, in order. */
function lines(): { readonly at: number; readonly node: string; readonly what: string }[] {
  return readFileSync(journal, 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [at, node = '', what = ''] = line.split(' ')
      return { at: Number(at), node, what }
    })
}

let home: EmbeddedNode
let workers = 0
const children = new Set<ChildProcess>()

/** A separate program on "another machine". */
async function worker(): Promise<{ readonly child: ChildProcess; readonly name: string }> {
  const name = `worker-${++workers}`
  const { invite } = await home.invite(WAIT_MS)
  const path = fileURLToPath(new URL('./support/embedding-worker.ts', import.meta.url))
  const child = spawn(process.execPath, [path, join(folder, name), invite, name, journal], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  children.add(child)
  const [line] = await once(createInterface({ input: child.stdout }), 'line')
  expect(line).toBe('up')
  await vi.waitFor(() => expect(home.providers('shout')).toContain(name), { timeout: WAIT_MS, interval: 50 })
  return { child, name }
}

const failureOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => expect.unreachable('it has a value'),
    (error: unknown) => error,
  )

/** Starts `home` in a new mesh. @returns a function that closes it. */
async function startHome(leaseTtlMs: number): Promise<() => Promise<void>> {
  const dataDir = join(folder, `home-${leaseTtlMs}`)
  await initNode({ dataDir, nodeId: 'home' })
  home = await createNode({
    dataDir,
    settings: { ...SETTINGS, voterPolicy: 'always', leaseTtlMs },
    functions: functionsOf('home', journal),
    logger: silentLogger,
  })
  return () => home.close()
}

afterAll(() => {
  for (const child of children) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
})

describe('a program that embeds a node, with another one as its worker', () => {
  let at: Awaited<ReturnType<typeof worker>>

  beforeAll(async () => {
    const close = await startHome(WAIT_MS)
    at = await worker()
    return close
  })

  afterAll(async () => {
    at.child.stdin?.end()
    expect(await once(at.child, 'exit')).toEqual([0, null])
  })

  test('calls a function there, with input, value, lease and trace', async () => {
    const traceparent = `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`
    const task = await home.submit({ function: 'greet', input: { who: 'mesh' }, traceparent })
    const value = await task.result
    expect(value).toMatchObject({ text: 'hello mesh', from: at.name, fencingToken: expect.any(Number) })
    expect(value).toMatchObject({
      traceparent: expect.stringMatching(`^00-${'ab'.repeat(16)}-[0-9a-f]{16}-01$`),
    })
    const states: string[] = []
    for await (const { state } of task.states()) states.push(state)
    expect(states).toEqual(['queued', 'placing', 'leasing', 'offered', 'running', 'completed'])
    expect(await home.task(task.id).result).toEqual(value)
  })

  test('calls a module there: in a separate process, whose output is passed on', async () => {
    let printed = ''
    const task = await home.submit<{ text: string; pid: number }>({
      function: 'shout',
      input: { text: 'loud' },
      onOutput: async (_stream, chunk) => {
        printed += Buffer.from(chunk).toString()
      },
    })
    const { text, pid } = await task.result
    expect(text).toBe('LOUD')
    expect([process.pid, at.child.pid]).not.toContain(pid)
    expect(printed).toBe(`process ${pid}\n`)
    let read = ''
    for await (const { chunk } of task.output()) read += Buffer.from(chunk).toString()
    expect(read).toBe(printed)
  })

  test('a function that fails rejects with its message and its reason', async () => {
    const error = await failureOf((await home.submit({ function: 'fail', input: null })).result)
    expect(error).toBeInstanceOf(TaskError)
    expect(error).toMatchObject({ code: 'task.failed', reason: 'function_failed', node: at.name })
    expect((error as TaskError).message).toContain('function fail failed: RangeError: it cannot be done')
  })

  test('a function that no node has registered fails with the reason for every node', async () => {
    const error = await failureOf((await home.submit({ function: 'unheard-of', input: null })).result)
    expect(error).toMatchObject({ code: 'task.failed', reason: 'no_eligible_node' })
    expect((error as TaskError).message).toContain('the node does not offer the function that the task calls')
    await expect(home.whenProvided('unheard-of', 1)).rejects.toMatchObject({ code: 'operation.timeout' })
    expect(home.providers('greet')).toEqual(expect.arrayContaining(['home', at.name]))
  })

  test('a module that ignores its cancellation is ended, and the next call works', async () => {
    const task = await home.submit({ function: 'shout', input: { text: 'x', deaf: true } })
    let pid = 0
    for await (const { chunk } of task.output()) {
      pid = Number(/process (\d+)/.exec(Buffer.from(chunk).toString())?.[1])
      break
    }
    await task.cancel()
    expect(() => process.kill(pid, 0)).toThrow('ESRCH')
    expect(await failureOf(task.result)).toMatchObject({
      code: 'task.cancelled',
      reason: 'cancelled_by_user',
    })
    expect(await (await home.submit({ function: 'shout', input: { text: 'y' } })).result).toMatchObject({
      text: 'Y',
    })
  })

  test('commands run as well: the exit code is the answer', async () => {
    const task = await home.submit({
      command: ['sh', '-c', 'echo $WORD; exit 7'],
      env: { WORD: 'out' },
      on: at.name.toUpperCase(),
    })
    expect(await task.result).toEqual({ exitCode: 7, signal: undefined })
    const broken = await home.submit({ command: ['no-such-command-anywhere'], on: at.name })
    expect(await failureOf(broken.result)).toMatchObject({ reason: 'cannot_start' })
  })

  test.each([
    [{ function: 'greet', input: 1n }, 'input.invalid'],
    [{ function: 'no name', input: 1 }, 'input.invalid'],
    [{ function: 'greet', input: 1, timeoutMs: 0 }, 'input.invalid'],
    [{ function: 'greet', input: 1, demand: { resources: { gpus: 99 } } }, 'input.invalid'],
    [{ function: 'greet', input: 1, deadline: new Date(Number.NaN) }, 'input.invalid'],
    [{ function: 'greet', input: 1, deadline: new Date('1969-01-01') }, 'input.invalid'],
    [{ function: 'greet', input: 'x'.repeat(300 * 1024) }, 'task.too_large'],
    [{ function: 'greet', input: 1, on: 'nobody' }, 'task.no_such_node'],
  ])('an invalid request is refused at once: %#', async (call, code) => {
    expect(await failureOf(home.submit(call))).toMatchObject({ code })
  })

  test.each<[object, string]>([
    [{ timeoutMS: 1000 }, 'timeoutMs'],
    [{ demand: { resources: { minVramMib: 1 } } }, 'min_vram_mib'],
  ])('a misspelt option is refused with a suggestion: %j', async (options, meant) => {
    const error = await failureOf(home.submit({ function: 'greet', input: 1, ...options }))
    expect(error).toMatchObject({
      code: 'config.unknown_key',
      hint: expect.stringContaining(`did you mean ${meant}?`),
    })
  })

  test('the error for too large input names the way for bulk data', async () => {
    const error = await failureOf(home.submit({ function: 'greet', input: 'x'.repeat(300 * 1024) }))
    expect((error as CodedError).hint).toContain('to a file')
  })
})

describe('a worker that does not stop when it must', () => {
  let at: Awaited<ReturnType<typeof worker>>

  // Short leases, because these tests wait for the end of a lost worker's lease.
  beforeAll(() => startHome(2000))

  beforeEach(async () => {
    at = await worker()
  })

  afterEach(() => void at.child.kill('SIGKILL'))

  test('a program that is blocked by a handler is killed before the task runs at home', async () => {
    const ended = once(at.child, 'exit')
    const task = await startAtWorker({ function: 'blocking', input: null })
    expect(await task.result).toBe('from home')
    expect(await ended).toEqual([null, 'SIGKILL'])
    expectOneAfterTheOther(at.name)
  })

  test('when a handler is lost with its program, the task runs at home after the end of the lease', async () => {
    const task = await startAtWorker({ function: 'stubborn', input: null })
    at.child.kill('SIGKILL')
    expect(await task.result).toBe('from home')
    expectOneAfterTheOther(at.name)
  })

  test('a function whose task may not fall back fails after its execution was lost', async () => {
    const task = await startAtWorker({ function: 'stubborn', input: null, fallback: 'none' })
    at.child.kill('SIGKILL')
    expect(await failureOf(task.result)).toMatchObject({ code: 'task.failed' })
    expect(lines().filter(({ node }) => node === 'home')).toEqual([])
  })

  /** Repeats the call until the worker begins it. On a busy machine, the short lease can end before that. */
  async function startAtWorker(call: FunctionCall) {
    for (let tries = 1; ; tries++) {
      writeFileSync(journal, '')
      const task = await home.submit(call)
      const onEnd = vi.fn()
      task.result.then(onEnd, onEnd)
      const hasBegun = () => lines().some(({ node }) => node === at.name)
      await vi.waitUntil(() => hasBegun() || onEnd.mock.calls.length > 0, { timeout: WAIT_MS, interval: 20 })
      if (hasBegun()) return task
      expect(tries, `the worker has begun no call; the last ended with ${onEnd.mock.lastCall}`).toBeLessThan(
        20,
      )
    }
  }

  /** After the first line from home, the worker must not write any more. */
  function expectOneAfterTheOther(name: string): void {
    const all = lines()
    const first = all.findIndex(({ node }) => node === 'home')
    expect(all.slice(0, first).map(({ node }) => node)).toContain(name)
    expect(all.slice(first).map(({ node }) => node)).not.toContain(name)
  }
})

test('the blocks of the guide run as one program', async () => {
  const at = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url))
  const blocks = readFileSync(at('docs/guides/embedding.md'), 'utf8').matchAll(/^```ts\n(.*?)^```/gms)
  const program = [...blocks].map(([, block]) => block).join('')
  const cwd = mkdtempSync(join(tmpdir(), 'populi-guide-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(cwd, 'main.ts'), program.replace('populi-mesh', at('src/index.ts')))
  cpSync(at('bootstrap/examples/count-words.ts'), join(cwd, 'count-words.ts'))
  const { stdout } = await promisify(execFile)(process.execPath, ['main.ts'], { cwd })
  expect(stdout).toMatch(/^5\n.*completed\n\{ to: 2, be: 2, or: 1, not: 1 \}\nhello\n0\n$/s)
})

test('the example runs', async () => {
  const path = fileURLToPath(new URL('../../bootstrap/examples/embedding.ts', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [path])
  expect(stdout).toContain('words: { the: 2, mesh: 2, runs: 1, what: 1, is: 1, given: 1 }')
  expect(stdout).toContain('sum: 5')
  expect(stdout).toContain('parsed: function_failed')
  expect(stdout).toContain('command: { exitCode: 0, signal: undefined }')
})
