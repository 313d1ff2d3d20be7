/** Secrets reach the command, and after its end no machine has their values. */

import { createHash, randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { decryptBackup } from '../../src/features/backup/file/seal.ts'
import { Collector } from '../features/otel/collector.ts'
import { NIGHTLY } from '../nightly.ts'
import { untilConnected, untilTask } from './support/conditions.ts'
import { TestMesh, typedIn } from './support/mesh.ts'

const PASSPHRASE = 'tiger maple canoe violin'

let mesh: TestMesh
let collector: Collector
let desk: DemoNode
let laptop: DemoNode
let attic: DemoNode
/** Outside the folder of the mesh, because its env files have the values. */
let project: string
let values: string[]

beforeAll(async () => {
  collector = await Collector.start()
  mesh = await TestMesh.form(['desk', 'laptop', 'attic'], (name) => ({
    POPULI_LOG_LEVEL: 'debug',
    VOX_MESH_CODEX_TELEMETRY: '1',
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
    ...(name === 'attic' && { POPULI_PROVIDER: 'runpod' }),
    ...(name === 'laptop' && { VOX_MESH_DEVICE_CLASS: 'laptop' }),
  }))
  desk = mesh.get('desk')
  laptop = mesh.get('laptop')
  attic = mesh.get('attic')
})

afterAll(async () => {
  await mesh?.end()
  await collector?.end()
})

beforeEach(async () => {
  project = await mkdtemp(join(tmpdir(), 'populi-secrets-'))
  values = []
  await untilConnected(mesh.nodes)
})

afterEach(async () => {
  await rm(project, { recursive: true, force: true })
  for (const node of mesh.nodes) await expect.poll(() => filesOfTasks(node)).toEqual([])
  expect(await placesWith(values)).toEqual([])
})

/** Random text, which the compression of LevelDB leaves as it is. */
function newValue(): string {
  const value = `hf_${randomBytes(18).toString('base64url')}`
  values.push(value)
  return value
}

/** A command proves with the hash that it has the value, which it cannot print. */
const hashOf = (value: string): string => createHash('sha256').update(value).digest('hex')
const printHash = (name: string): string => `printf %s "$${name}" | sha256sum`

/** The command line of a node in a shell with further variables, which the node itself lacks. */
const inShell = (node: DemoNode, env: Record<string, string>): DemoNode =>
  new DemoNode(mesh.folder, node.name, env)
const typed = (node: DemoNode, ...args: readonly string[]) => typedIn(project, node, args)
const submit = async (node: DemoNode, ...args: readonly string[]): Promise<string> =>
  (await node.cli(['submit', ...args], '', project)).trim()
const viewOf = async (node: DemoNode, id: string) => JSON.parse(await node.cli(['task', id, '--json']))

async function outputAtEnd(node: DemoNode, id: string, ...options: readonly string[]): Promise<string> {
  await typed(node, 'wait', id)
  return (await typed(node, 'logs', ...options, id)).out
}

/** A task that runs until it is opened, for others to wait behind. */
async function gate(
  node: DemoNode,
  on: string,
  ...options: readonly string[]
): Promise<{ id: string; open: () => Promise<void> }> {
  const file = join(project, 'open')
  const id = await submit(
    node,
    '--on',
    on,
    ...options,
    '--',
    'sh',
    '-c',
    'until [ -e "$0" ]; do sleep 0.1; done',
    file,
  )
  return { id, open: () => writeFile(file, '') }
}

const filesOfTasks = async ({ dataDir }: DemoNode): Promise<string[]> =>
  (await readdir(join(dataDir, 'secrets')).catch(() => [])).filter((name) => !name.startsWith('stored-'))

/** Searches data directories, logs, exported traces, and the list of processes. */
async function placesWith(texts: readonly string[], ofProcesses = ['cmdline', 'environ']): Promise<string[]> {
  // The listing fails if a node deletes a folder meanwhile.
  const list = () => readdir(mesh.folder, { recursive: true, withFileTypes: true })
  const files = (await vi.waitFor(list, { timeout: 30_000 }))
    .filter((entry) => entry.isFile() && !entry.parentPath.includes('compile-cache'))
    .map(({ parentPath, name }) => join(parentPath, name))
  const processes = (await readdir('/proc'))
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => ofProcesses.map((part) => `/proc/${pid}/${part}`))
  const has = (bytes: Buffer | string): boolean => texts.some((text) => bytes.includes(text))
  const found = collector.requests.some(({ body }) => has(body)) ? ['traces'] : []
  for (const path of [...files, ...processes]) if (has(await readFile(path).catch(() => ''))) found.push(path)
  return found
}

it('3 real nodes: the search finds a value of `--env NAME=VALUE`, which is no secret', async () => {
  const plain = randomBytes(18).toString('hex')
  const id = await submit(desk, '--on', 'attic', '--env', `PLAIN=${plain}`, '--', 'printenv', 'PLAIN')
  expect(await outputAtEnd(desk, id)).toBe(`${plain}\n`)
  expect(await placesWith([plain])).toContainEqual(expect.stringContaining(join(desk.dataDir, 'db')))
  expect(await outputAtEnd(desk, (await desk.cli(['retry', id])).trim())).toBe(`${plain}\n`)
})

it('3 real nodes: values from the shell, a file in the uploaded folder and the store reach the command, and no disk, trace or backup', async () => {
  const [fromShell, fromFile, stored] = [newValue(), newValue(), newValue()]
  await writeFile(join(project, '.env'), `\uFEFF# tokens\r\nexport B="${fromFile}" # mine\r\n`)
  await desk.cli(['secret', 'set', 'C'], `${stored}\n`)
  const script = `${['A', 'B', 'C'].map(printHash).join('; ')}; echo "$A $B"; echo "$C" >&2; sh -c 'sleep 600; :' "$A" &`
  const { out, err, code } = await typed(
    inShell(desk, { A: fromShell }),
    ...['run', '--on', 'attic', '--files', '--env', 'A', '--env-file', '.env', '--secret', 'C'],
    ...['--', 'sh', '-c', script],
  )
  expect(code, err).toBe(0)
  expect(out).toBe(`${values.map((value) => `${hashOf(value)}  -\n`).join('')}${fromShell} ${fromFile}\n`)
  expect(err).not.toContain(stored)
  expect(err).toContain('asterisks in place of the value of A, B, C')
  const { taskId, traceparent } = await viewOf(desk, 'last')
  const traceId = traceparent.split('-')[1]
  await expect.poll(() => collector.spans.some((span) => span.traceId === traceId)).toBe(true)
  expect(await desk.cli(['task', taskId])).toMatch(/secrets +B, C, A/)

  const path = join(mesh.folder, 'mesh.backup')
  await desk.cli(['backup', path, '--passphrase-file', '-'], PASSPHRASE)
  const backup = await decryptBackup(path, await readFile(path), async () => PASSPHRASE)
  expect(backup.includes('attic')).toBe(true)
  expect(values.filter((value) => backup.includes(value))).toEqual([])
})

it('3 real nodes: while the submitter is away, the spool and the journal of the worker have no value, and a piped `exec` is unchanged or fails', async () => {
  const value = newValue()
  const script =
    'echo "token $A"; until [ -e "$0/go" ]; do sleep 0.1; done; echo "again $A" marker; touch "$0/said"'
  const id = await submit(
    inShell(desk, { A: value }),
    '--on',
    'attic',
    '--env',
    'A',
    '--',
    'sh',
    '-c',
    script,
    project,
  )
  await untilTask(desk, id, { state: 'running' })
  const exec = ['exec', id, '--', 'sh', '-c', `${printHash('A')}; echo $A`]
  expect(await typed(desk, ...exec)).toMatchObject({ code: 0, out: `${hashOf(value)}  -\n${value}\n` })
  expect(await typed(laptop, ...exec)).toMatchObject({
    code: 1,
    out: `${hashOf(value)}  -\n${'*'.repeat(value.length)}\n`,
    err: expect.stringContaining('is damaged'),
  })
  expect(await placesWith([value], ['cmdline'])).toEqual([])
  await desk.end('SIGKILL')
  await writeFile(join(project, 'go'), '')
  await expect
    .poll(() => placesWith(['* marker']))
    .toContainEqual(expect.stringContaining(join(attic.dataDir, 'output')))
  expect(await placesWith([value], ['cmdline'])).toEqual([])
  await desk.up()
  expect(await outputAtEnd(desk, id)).toContain('* marker')
})

it(
  '3 real nodes: an array that waits outlasts a crash of its submitter, and its retried members get the value',
  NIGHTLY,
  async () => {
    const value = newValue()
    const { id: before, open } = await gate(desk, 'attic')
    const script = `mkdir "$0/$POPULI_ARRAY_INDEX" 2>/dev/null && exit 1; ${printHash('A')}`
    const id = await submit(
      inShell(desk, { A: value }),
      ...['--on', 'attic', '--after', before, '--array', '1-2', '--retries', '1', '--env', 'A'],
      ...['--', 'sh', '-c', script, project],
    )
    await desk.end('SIGKILL')
    expect(await filesOfTasks(desk)).toEqual([`task-${id}`])
    await desk.up()
    await open()
    expect((await outputAtEnd(desk, id, '--members')).split(hashOf(value))).toHaveLength(3)
  },
)

it('3 real nodes: `retry` reads the shell, the file and the store again, and names what is missing', async () => {
  const file = join(project, 'tokens.env')
  await writeFile(file, `B=${newValue()}\n`)
  await desk.cli(['secret', 'set', 'C'], newValue())
  const options = ['--on', 'attic', '--env', 'A', '--env-file', file, '--secret', 'C']
  const script = ['A', 'B', 'C'].map(printHash).join('; ')
  const id = await submit(inShell(desk, { A: newValue() }), ...options, '--', 'sh', '-c', script)
  await desk.cli(['wait', id])
  expect(await typed(desk, 'retry', id)).toMatchObject({ code: 2, err: expect.stringContaining('export A') })

  const [a, b, c] = [newValue(), newValue(), newValue()]
  await writeFile(file, `B=${b}\n`)
  await desk.cli(['secret', 'set', 'C'], c)
  const expected = [a, b, c].map((value) => `${hashOf(value)}  -\n`).join('')
  expect(await outputAtEnd(desk, (await inShell(desk, { A: a }).cli(['retry', id])).trim())).toBe(expected)

  // The record of another machine does not say what is read here.
  const elsewhere = inShell(attic, { A: a })
  expect((await typed(elsewhere, 'retry', id)).err).toContain('populi retry --env B')
  const again = await elsewhere.cli(['retry', '--env', 'A', '--env-file', file, id])
  expect(await outputAtEnd(desk, again.trim())).toBe(expected)
})

it('3 real nodes: a task whose stored secret is removed while it waits fails, and does not run without it', async () => {
  await desk.cli(['secret', 'set', 'GONE'], newValue())
  const inTurn = ['--session', 'turns', '--queue', 'collect']
  const { id: before, open } = await gate(desk, 'attic', ...inTurn)
  await untilTask(desk, before, { state: 'running' })
  const id = await submit(desk, '--on', 'attic', ...inTurn, '--secret', 'GONE', '--', 'true')
  await desk.cli(['secret', 'remove', 'GONE'])
  await open()
  await typed(desk, 'wait', id)
  const error = expect.stringContaining('populi secret set GONE')
  expect(await viewOf(desk, id)).toMatchObject({ state: 'failed', starts: 0, error })
  expect(await typed(desk, 'run', '--secret', 'GONE', '--', 'true')).toMatchObject({ code: 2, err: error })
})

it('3 real nodes: a hand-over outlasts a crash of the laptop, and the keeper runs the task without it', async () => {
  const [fromShell, stored] = [newValue(), newValue()]
  await laptop.cli(['secret', 'set', 'C'], stored)
  await desk.cli(['secret', 'set', 'C'], newValue())
  const shell = inShell(laptop, { A: fromShell })
  const script = `until [ -e "$0/go" ]; do sleep 0.1; done; ${printHash('A')}; ${printHash('C')}`
  await desk.end('SIGKILL')
  const id = await submit(
    shell,
    ...[
      '--keeper',
      'desk',
      '--on',
      'attic',
      '--env',
      'A',
      '--secret',
      'C',
      '--',
      'sh',
      '-c',
      script,
      project,
    ],
  )
  await laptop.end('SIGKILL')
  await Promise.all([laptop.up(), desk.up()])
  await expect.poll(() => filesOfTasks(desk)).toEqual([`task-${id}`])
  await expect.poll(() => filesOfTasks(laptop)).toEqual([])
  await writeFile(join(project, 'go'), '')
  const expected = `${hashOf(fromShell)}  -\n${hashOf(stored)}  -\n`
  expect(await outputAtEnd(laptop, id)).toBe(expected)
  expect(await outputAtEnd(laptop, (await shell.cli(['retry', id])).trim())).toBe(expected)
})

it('3 real nodes: a rented machine gets a task with secrets only when the task names it', async () => {
  const explained = async (...options: readonly string[]) =>
    (await typed(inShell(desk, { A: newValue() }), 'run', '--dry-run', ...options, '--', 'true')).out
  expect(await explained('--env', 'A')).toContain('secrets_stay_home')
  expect(await explained('--env', 'A', '--on', 'attic')).not.toContain('secrets_stay_home')
  expect(await explained('--env', 'A=1')).not.toContain('secrets_stay_home')
})

it('3 real nodes: a schedule stores only the name, and its machine has the value', async () => {
  const value = newValue()
  const add = ['schedule', 'add', 'sync', '--cron', '@yearly', '--secret', 'D']
  const command = ['--', 'sh', '-c', printHash('D')]
  expect((await typed(desk, ...add, ...command)).err).toContain('--on NODE')
  expect((await typed(desk, ...add, '--on', 'attic', ...command)).err).toContain('attic has no secret D')
  await attic.cli(['secret', 'set', 'D'], value)
  await desk.cli([...add, '--on', 'attic', ...command])
  expect(await desk.cli(['schedule', 'run', 'sync', '-f'])).toContain(hashOf(value))
  await attic.cli(['secret', 'remove', 'D'])
  await desk.cli(['schedule', 'run', 'sync'])
  await expect.poll(() => desk.cli(['schedule', 'show', 'sync'])).toMatch(/failed.*has no secret D/)
  expect((await typed(attic, 'schedule', 'adopt', 'sync')).err).toMatch(/will fail: .*has no secret D/)
})

it.each([
  [['--on', 'attic'], 1],
  [['--on', 'desk'], 1],
  [['--on', 'attic', '--array', '1-2'], 2],
])(
  '3 real nodes: `run` with %j writes the values of an env file to a pipe unchanged',
  async (options, times) => {
    const value = newValue()
    const data = `${Array.from({ length: 9000 }, (_, at) => randomBytes(at % 7).toString('hex')).join(value)}**`
    await writeFile(join(project, '.env'), `TOKEN=${value}\n`)
    await writeFile(join(project, 'data'), data)
    const { out } = await typed(
      desk,
      'run',
      ...options,
      '--env-file',
      '.env',
      '--',
      'cat',
      join(project, 'data'),
    )
    expect(hashOf(out)).toBe(hashOf(data.repeat(times)))
  },
)

it(
  '3 real nodes: a pipe gets a value whose halves `run --files` prints before and after a crash of the worker',
  NIGHTLY,
  async () => {
    const value = newValue()
    const script =
      'printf "$A %.9s" "$A"; touch "$0/said"; until [ -e "$0/go" ]; do sleep 0.1; done; echo "$A" | cut -c10-'
    const running = typed(
      inShell(desk, { A: value }),
      'run',
      '--on',
      'attic',
      '--files',
      '--env',
      'A',
      '--',
      'sh',
      '-c',
      script,
      project,
    )
    await expect.poll(() => readdir(project)).toContain('said')
    await attic.crash()
    await writeFile(join(project, 'go'), '')
    await attic.up()
    expect(await running).toMatchObject({ code: 0, out: `${value} ${value}\n` })
  },
)

/** Replaces one stored secret and removes another, while a task with each waits at the keeper. */
async function changeKeptSecrets(isKeeperAway: boolean): Promise<void> {
  const { id: before, open } = await gate(laptop, 'attic', '--keeper', 'desk')
  const submitWith = async (name: string): Promise<string> => {
    await laptop.cli(['secret', 'set', name], newValue())
    return submit(
      laptop,
      '--on',
      'attic',
      '--after',
      before,
      '--secret',
      name,
      '--',
      'sh',
      '-c',
      printHash(name),
    )
  }
  const [replaced, removed, value] = [await submitWith('NEW'), await submitWith('OLD'), newValue()]
  await expect.poll(() => filesOfTasks(desk)).toHaveLength(2)
  if (isKeeperAway) await desk.end('SIGKILL')
  await laptop.cli(['secret', 'set', 'NEW'], value)
  const { err } = await typed(laptop, 'secret', 'remove', 'OLD')
  if (isKeeperAway) {
    expect(err).toContain('desk still have the old value of the secret OLD')
    await laptop.end('SIGKILL')
    await Promise.all([laptop.up(), desk.up()])
  }
  await expect.poll(() => laptop.cli(['status', '--json'])).not.toContain('the old value')
  await open()
  expect(await outputAtEnd(desk, replaced)).toContain(hashOf(value))
  await untilTask(desk, removed, { state: 'failed', starts: 0 })
}

it('3 real nodes: `secret set` and `secret remove` reach the tasks that wait at a keeper', () =>
  changeKeptSecrets(false))

it(
  '3 real nodes: a keeper that is away gets changed secrets later, also after a crash of the laptop',
  NIGHTLY,
  () => changeKeptSecrets(true),
)
