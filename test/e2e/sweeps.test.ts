/** Reservations and arrays on real nodes. `desk` and `nas` submit, and `attic` gives out 4 cores and 1 GiB. */

import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh, typedIn } from './support/mesh.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'nas', 'attic'], (name) => ({
    POPULI_COMMANDS_CORES: name === 'attic' ? '4' : '1',
    POPULI_COMMANDS_MEMORY: name === 'attic' ? '1GiB' : '64MiB',
    POPULI_LEASE_TTL_MS: '120000',
  }))
})

afterAll(() => mesh.end())

const desk = (...words: string[]) => typedIn(mesh.folder, mesh.get('desk'), words)
const submit = async (node: string, ...words: string[]) =>
  (await mesh.get(node).cli(['submit', ...words])).trim()

it('3 submitters at once: the worker never gives out more cores or memory than it has, and a large task ends before the sweeps', async () => {
  const [log, stop] = [join(mesh.folder, 'log'), join(mesh.folder, 'stop')]
  const noting = (cores: number, mib: number, work: string) => [
    ...['--on', 'attic', '--cores', `${cores}`, '--memory', `${mib}MiB`, '--', 'sh', '-c'],
    `echo ${cores} ${mib} >> ${log}; ${work}; echo -${cores} -${mib} >> ${log}`,
  ]
  const sweeps = await Promise.all([
    submit('desk', '--array', '1-100000', ...noting(1, 100, 'sleep 0.05')),
    submit('nas', '--array', '1-100000', ...noting(0.5, 400, 'sleep 0.05')),
    submit('attic', '--array', '1-100000', ...noting(2, 10, 'sleep 0.05')),
  ])
  const lines = async () => (await readFile(log, 'utf8').catch(() => '')).trim().split('\n')
  await expect.poll(async () => new Set(await lines()).size).toBe(6)
  await mesh.get('nas').cli(['run', ...noting(4, 1000, `touch ${stop}`)])
  expect(existsSync(stop)).toBe(true)
  const seen = await lines()
  await Promise.all(sweeps.map((id) => mesh.get('desk').cli(['cancel', id])))
  const held = [0, 0]
  for (const line of seen) {
    for (const [at, amount] of line.split(' ').entries()) held[at] = (held[at] ?? 0) + Number(amount)
    expect(held[0]).toBeLessThanOrEqual(4)
    expect(held[1]).toBeLessThanOrEqual(1024)
  }
})

it('a demand that no machine can meet fails at once, and names the largest machine', async () => {
  for (const command of ['run', 'submit']) {
    const { err, code } = await desk(command, '--cores', '5', '--', 'true')
    expect(err).toContain('the task needs 5 cores, but the largest machine, attic, has 4 cores')
    expect(code).toBe(1)
  }
})

it('a command finds its cores in its variables, and yields the CPU', async () => {
  const script = [
    '--',
    'sh',
    '-c',
    'until [ $(nice) -gt $0 ]; do :; done; echo $POPULI_CORES $OMP_NUM_THREADS $(nice)',
    `${getPriority()}`,
  ]
  const nice = Math.min(19, Math.max(0, getPriority()) + 10)
  expect((await desk('run', '--cores', '2.5', ...script)).out).toBe(
    `2.5 ${process.env['OMP_NUM_THREADS'] ?? 2} ${nice}\n`,
  )
  expect((await desk('run', '--cores', '2', '--env', 'OMP_NUM_THREADS=7', ...script)).out).toBe(
    `2 7 ${nice}\n`,
  )
})

it('a task records its CPU time and its peak of memory', async () => {
  const work = 'const b = Buffer.alloc(300 << 20, 1); while (process.cpuUsage().user < 500_000) b[0]++'
  const id = await submit('desk', '--', process.execPath, '-e', work)
  const { usage } = JSON.parse(await mesh.get('desk').cli(['wait', '--json', id]))
  expect(usage.cpuMs).toBeGreaterThanOrEqual(500)
  expect(usage.peakMemoryMib).toBeGreaterThan(300)
  expect(usage.peakMemoryMib).toBeLessThan(400)
  expect((await desk('task', id)).out).toMatch(/used +.* of CPU time.*, 3\d\d MiB of memory at most/)
})

const NAMES = [
  'a b.txt',
  ' lead and trail ',
  `it's "so"`,
  '$(touch hacked)',
  '`touch hacked`;*',
  '-rf',
  '$& {} ü',
  'back\\slash',
]

it.each([
  ['LF', `${NAMES.join('\n')}\n`],
  ['CRLF, a byte order mark and empty lines', `\uFEFF${NAMES.join('\r\n\r\n')}`],
  ['NUL', `${NAMES.join('\0')}\0`],
])('odd names pass through --each as they are, from a list with %s', async (_, list) => {
  const out = await mesh
    .get('desk')
    .cli(['run', '--each', '-', '--', 'printf', '<%s><%s>\\n', '{}', 'out/{}'], list)
  expect(out).toBe(NAMES.map((name) => `<${name}><out/${name}>\n`).join(''))
})

it('the script of a shell gets the line as its first argument', async () => {
  const out = await mesh
    .get('desk')
    .cli(['run', '--each', '-', '--', 'sh', '-c', 'printf "%s\\n" "$@"'], NAMES.join('\n'))
  expect(out).toBe(`${NAMES.join('\n')}\n`)
})

it('--each with --files converts each file, and the results come home', async () => {
  const folder = join(mesh.folder, 'videos')
  await mkdir(join(folder, 'out'), { recursive: true })
  for (const name of NAMES) await writeFile(join(folder, name), name)
  await writeFile(join(mesh.folder, 'list'), Buffer.from(`\uFEFF${NAMES.join('\r\n')}\r\n`, 'utf16le'))
  const words = ['submit', '--each', '../list', '--files', '--on', 'attic', '--', 'cp', '--', '{}', 'out/{}']
  const { out: id } = await typedIn(folder, mesh.get('desk'), words)
  await mesh.get('desk').cli(['wait', id.trim()])
  expect((await readdir(join(folder, 'out'))).sort()).toEqual(NAMES.toSorted())
  expect(await readFile(join(folder, 'out', '-rf'), 'utf8')).toBe('-rf')
})

it('--everywhere labels the lines of each machine, and names one that failed or was left out', async () => {
  const { out, code } = await desk(
    'run',
    '--everywhere',
    '--',
    'sh',
    '-c',
    'printf "up\\n$POPULI_ARRAY_INDEX"',
  )
  expect([out, code]).toEqual(['[attic] up\n[attic] 1\n[desk] up\n[desk] 2\n[nas] up\n[nas] 3\n', 0])
  await desk('admin', 'maintenance', 'nas')
  const failed = await desk('run', '--everywhere', '--', 'sh', '-c', 'exit $(($POPULI_ARRAY_INDEX - 1))')
  await desk('admin', 'maintenance', 'nas', '--off')
  expect(failed.code).toBe(1)
  expect(failed.err).toMatch(/nas is left out: .*maintenance/)
  expect(failed.err).toContain('member desk has failed on desk with exit code 1')
})

it('another machine reads the output of all members in order', async () => {
  const id = await submit('desk', '--array', '1-30', '--', 'sh', '-c', 'echo $POPULI_ARRAY_INDEX')
  const expected = Array.from({ length: 30 }, (_, at) => `[${at + 1}] ${at + 1}\n`).join('')
  expect(await mesh.get('nas').cli(['logs', '-f', '--labels', id])).toBe(expected)
})

it.each(['SIGINT', 'SIGKILL'] as const)(
  'the array of `run` ends with its command line, by %s',
  async (signal) => {
    const run = mesh
      .get('desk')
      .start(['run', '--name', signal, '--array', '1-99', '--', 'sh', '-c', 'echo; exec sleep 600'])
    await once(run.stdout, 'data')
    run.kill(signal)
    const { out } = await desk('wait', '--json', signal)
    expect(JSON.parse(out)).toMatchObject({ state: 'cancelled', array: { completed: 0, unfinished: 0 } })
  },
)

it('when the node restarts, `run` names the array that goes on, and a reader elsewhere gets each line once', async () => {
  const go = join(mesh.folder, 'go')
  const script = `echo $POPULI_ARRAY_INDEX; [ $POPULI_ARRAY_INDEX = 1 ] || until [ -e ${go} ]; do sleep 0.1; done`
  const run = mesh
    .get('desk')
    .start(['run', '--name', 'lasting', '--on', 'attic', '--array', '1-3', '--', 'sh', '-c', script])
  const err = text(run.stderr)
  await once(run.stdout, 'data')
  const reader = mesh.get('nas').start(['logs', '-f', '--members', 'lasting'])
  let read = ''
  reader.stdout.on('data', (chunk) => {
    read += chunk
  })
  const closed = once(reader, 'close')
  await expect.poll(() => read).toBe('1\n2\n')
  await mesh.get('desk').end('SIGTERM')
  expect(await err).toMatch(/the array \d+ goes on when it is back/)
  await mesh.get('desk').up()
  await mkdir(go)
  expect([(await closed)[0], read]).toEqual([0, '1\n2\n3\n'])
})
