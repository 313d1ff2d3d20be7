/** `populi best` against the records of real frameworks, in a grid where one member diverges and the best one is retried. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh } from '../e2e/support/mesh.ts'
import { UserShell } from '../e2e/support/user-shell.ts'
import { ROOT } from '../slices.ts'

const PYTHON = join(ROOT, 'node_modules/.cache/projects/bin/python')
const SCRIPTS = join(ROOT, 'bootstrap/testbeds/projects/sweeps')

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['laptop', 'desk'], { HF_HUB_OFFLINE: '1', POPULI_LEASE_TTL_MS: '120000' })
})
afterAll(() => mesh?.end())

it.each([
  ['keras', { loss: 'lowest', val_mae: 'lowest', val_r2_score: 'highest' }],
  ['lightning', { test_loss: 'lowest', 'test/r2': 'highest' }],
  ['transformers', { loss: 'lowest', eval_loss: 'lowest', eval_r2: 'highest' }],
])('%s', { timeout: 900_000 }, async (name, directions) => {
  const user = new UserShell(mesh.get('laptop'))
  const first = await user.out(`cp ${SCRIPTS}/*.py .
    populi submit --files --no-environment --on desk --name ${name} --grid lr=1e9,0.01,0.1 -- ${PYTHON} train_${name}.py {lr}`)
  expect((await user.type(`populi wait -q ${first}`)).code).not.toBe(0)
  await user.does(`populi wait -q $(populi retry --failed ${name} --env FIXED=1)`)

  for (const [metric, direction] of Object.entries(directions)) {
    const expectRecorded = (lr: string) => {
      const record = JSON.parse(readFileSync(join(user.folder, `records/${lr}.json`), 'utf8'))
      // Transformers prints four significant digits.
      return { state: 'completed', values: { lr }, value: expect.closeTo(record[metric], 2.9) }
    }
    expect(JSON.parse(await user.out(`populi best ${name} --by ${metric} --json`))).toMatchObject({
      direction,
      isAssumed: false,
      tasks: [expectRecorded('0.1'), expectRecorded('0.01'), { values: { lr: '1e9' }, isDiverged: true }],
    })
  }
})
