import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

const names = z.array(z.string())
const outcome = z.looseObject({ confirmed: names, outdated: names, silent: names })
const nodes = z.array(z.looseObject({ nodeId: z.string(), orders: z.looseObject({ retired: z.boolean() }) }))

describe.each(BEFORE_0_2)('a machine is expelled, and one of the others has version $version', (release) => {
  let released: ReleasedMachines
  let old: Machine
  let desk: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    old = released.add('old')
    desk = released.add('desk', TODAY)
    attic = released.add('attic', TODAY)
    await formMesh(old, [desk, attic], () => undefined)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it(
    '3 real nodes: the old one retires the machine, goes on working, and refuses it after its update',
    async () => {
      expect(await desk.json(outcome, ['expel', 'attic', '--yes'])).toMatchObject({
        confirmed: [],
        outdated: ['old'],
        silent: [],
      })
      const seen = async () => (await old.json(nodes, ['nodes'])).find(({ nodeId }) => nodeId === 'attic')
      await expect.poll(async () => (await seen())?.orders.retired, PATIENT).toBe(true)
      await Promise.all([desk.expectRuns(old), old.expectRuns(desk)])
      old.install(TODAY)
      await old.end('SIGTERM')
      await old.up()
      await expect.poll(seen, PATIENT).toBeUndefined()
      await Promise.all([desk.expectRuns(old), old.expectRuns(desk)])
    },
    STEP_MS,
  )
})
