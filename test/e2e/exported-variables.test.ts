/** Exported variables reach every run of a submission, and no machine stores their values in the clear. */

import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import type { RunRequest } from '../../src/node/control/index.ts'
import { untilConnected } from './support/conditions.ts'
import { TestMesh, typedIn } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

let mesh: TestMesh
let laptop: DemoNode
let project: string

beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), 'populi-exported-'))
  mesh = await TestMesh.form(['desk', 'laptop', 'attic'], (name) => ({
    POPULI_LOG_LEVEL: 'debug',
    ...(name === 'attic' && { POPULI_PROVIDER: 'runpod', POPULI_COMMANDS_ENV: 'DATA=worker' }),
  }))
  laptop = mesh.get('laptop')
})

afterAll(async () => {
  await mesh?.end()
  await rm(project, { recursive: true, force: true })
})

beforeEach(() => untilConnected(mesh.nodes))

const typed = (...args: readonly string[]) => typedIn(project, laptop, args)
const retry = async (...args: readonly string[]): Promise<string> =>
  (await typed('retry', ...args)).out.trim()

async function submit(script: string, more: Partial<RunRequest>): Promise<string> {
  const { taskId } = await controlClient(laptop.dataDir).submit({
    argv: ['sh', '-c', script],
    env: {},
    cwd: undefined,
    timeoutMs: undefined,
    on: 'attic',
    folder: { path: project, also: [], deletes: false },
    ...more,
  })
  return taskId
}

async function outputAtEnd(id: string, member = 0): Promise<string> {
  await typed('wait', id)
  return (await typed('logs', String(Number(id) + member))).out
}

async function listFilesWith(value: string): Promise<string[]> {
  const found: string[] = []
  for (const { dataDir } of mesh.nodes)
    for (const name of await readdir(dataDir, { recursive: true }))
      if ((await readFile(join(dataDir, name)).catch(() => '')).includes(value)) found.push(name)
  return found
}

it('3 real nodes: `--env` and the worker win, nothing is masked or stored, and `diff` names what differs', async () => {
  const hidden = randomBytes(18).toString('hex')
  const exportedValues = { LR: 'a8Kq2LmN4pQr7', DATA: 'home', EPOCHS: '1', HIDDEN: hidden }
  const script = 'echo $LR $DATA $EPOCHS; printf %s $HIDDEN | wc -c'
  const one = await submit(script, { exportedValues, env: { EPOCHS: '2' } })
  expect(await outputAtEnd(one)).toBe('a8Kq2LmN4pQr7 worker 2\n36\n')
  expect((await typed('task', one)).out).toContain('DATA, EPOCHS, HIDDEN')
  expect((await typed('task', '--json', one)).out).not.toContain(hidden)
  expect(await outputAtEnd(await retry('--same-code', one))).toBe('a8Kq2LmN4pQr7 worker 2\n36\n')
  expect(await outputAtEnd(await retry('--env', 'LR=1', one))).toBe('1 worker 2\n36\n')
  const other = await submit(script, { exportedValues: { ...exportedValues, LR: '7' }, env: { EPOCHS: '2' } })
  await outputAtEnd(other)
  expect((await typed('diff', one, other)).out.match(/\$[A-Z]+/g)).toEqual(['$LR'])
  expect(await listFilesWith(hidden)).toEqual([])
})

it('3 real nodes: a keeper gives the members their values with the laptop off, and `retry --failed` has them too', async () => {
  const hidden = randomBytes(18).toString('hex')
  const go = join(mesh.folder, 'go')
  const script = `until [ -e ${go} ]; do sleep 0.1; done; echo lr=$LR; [ $POPULI_ARRAY_INDEX = 1 ]`
  const sweep = (LR: string) =>
    submit(script, {
      exportedValues: { LR, HIDDEN: hidden },
      keeper: 'desk',
      array: { indices: [[1, 2]], atOnce: 1 },
    })
  const [one, other] = [await sweep('0.5'), await sweep('0.1')]
  await laptop.end('SIGKILL')
  await writeFile(go, '')
  await mesh.get('desk').call(['wait', one, other])
  await laptop.up()
  await untilConnected(mesh.nodes)
  expect(await outputAtEnd(one, 2)).toBe('lr=0.5\n')
  expect(await outputAtEnd(await retry('--failed', one), 1)).toBe('lr=0.5\n')
  expect(await listFilesWith(hidden)).toEqual([])
})

it.each(['here', 'desk'])(
  '3 real nodes, keeper %s: a retry takes the variables and the login of now, and `--same-code` the old variables',
  async (keeper) => {
    const user = new UserShell(laptop, { POPULI_INPUTS: 'all', HF_HOME: '../hub' })
    await user.does(`mkdir ../hub ../data ../other; echo hf_firstMadeUpToken >../hub/token; echo 'import transformers' >train.py
    echo 'echo $LR $SEED $EPOCHS $DEBUG $DATASET $HF_TOKEN; echo $HF_TOKEN | cut -c4-8' >run.sh`)
    const read = (id: string) => user.out(`populi wait ${id} >&2; populi logs ${id}`)
    const id = await user.out(
      `LR=0.5 DEBUG=on DATASET=../data populi submit --files --on attic --keeper ${keeper} -- SEED=1 sh run.sh`,
    )
    expect(await read(id)).toMatch(/^0.5 1 on ..\/data \*+\nfirst/)
    const { out, err } = await user.does(
      `echo hf_otherMadeUpToken >../hub/token; LR=0.1 EPOCHS=2 SEED=9 DATASET=../data populi retry ${id}`,
    )
    expect(err).toContain(`which differ from those of task ${id} in DEBUG, EPOCHS, LR;`)
    expect(await read(out)).toMatch(/^0.1 1 2 ..\/data \*+\nother/)
    expect(await read(await user.out(`LR=7 populi retry --same-code ${id}`))).toMatch(/^0.5 1 on /)
    const moved = await user.does(`LR=0.1 EPOCHS=2 DATASET=../other populi retry ${out}`)
    expect(moved.err).toMatch(/ in DATASET;.*does not get DATASET, because it has a path that stays/s)
    expect(await read(moved.out)).toMatch(/^0.1 1 2 \*+\n/)
  },
)

it('3 real nodes: `retry --failed` takes the variables of now, unless the task was submitted without any', async () => {
  const user = new UserShell(laptop, { POPULI_INPUTS: 'all' })
  for (const [level, printed] of [
    ['project', 'lr=2'],
    ['git', 'lr='],
  ]) {
    const id = await user.out(
      `LR=1 populi submit --inputs ${level} --files --on attic --keeper desk --array 1-2 -- sh -c 'echo lr=$LR; echo loss 1 >&2; [ $POPULI_ARRAY_INDEX = 1 ]'`,
    )
    await user.type(`populi wait ${id}`)
    const again = await user.out(`LR=2 populi retry --failed ${id}`)
    expect(await outputAtEnd(again, 1)).toBe(`${printed}\n`)
    const { err } = await user.does(`populi best ${id}`)
    expect(err.includes('with different variables')).toBe(level === 'project')
  }
})
