import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { PATIENT } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000
const TERMINAL = { columns: 80, rows: 24, streams: ['stdin' as const, 'stdout' as const] }

describe.each(BEFORE_0_2)('a worker of version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    desk = released.add('desk', TODAY)
    await formMesh(released.add('attic'), [desk], () => undefined)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it.each([
    ['a terminal', 'terminals_missing', { terminal: TERMINAL }],
    ['limits', 'limits_need_update', { demand: { resources: { max_memory_mib: 64 } } }],
    ['a named path', 'path_missing', { demand: { resources: { paths: ['photos'] } } }],
    ['an image', 'images_missing', { demand: { resources: { image: 'busybox' } } }],
    ['files', 'files_missing', { folder: { path: import.meta.dirname, also: [], deletes: false } }],
  ])(
    '2 real nodes: a command with %s is refused before anything starts',
    async (_, reason, options) => {
      const begun = join(released.folder, 'begun')
      const request = { argv: ['touch', begun], env: {}, cwd: undefined, timeoutMs: undefined, ...options }
      let result: TaskView | undefined
      await controlClient(desk.dataDir).run(
        { ...request, on: 'attic', fallback: 'none' },
        async (event) => {
          if (event.type === 'result') result = event.task
        },
        AbortSignal.timeout(STEP_MS),
      )
      expect(result).toMatchObject({ state: 'failed', reason })
      expect(existsSync(begun)).toBe(false)
    },
    STEP_MS,
  )

  it(
    '2 real nodes: no machine is frozen beside it, it is not sent away, and `depends` says that it was not asked',
    async () => {
      const control = controlClient(desk.dataDir)
      await expect
        .poll(async () => (await control.nodes()).every(({ version }) => version), PATIENT)
        .toBe(true)
      await expect(desk.cli(['admin', 'freeze', 'desk'])).rejects.toThrow('do not know it: attic')
      await expect(desk.cli(['absence', 'attic', '--for', '1h'])).rejects.toThrow('do not know it: attic')
      expect(await control.depends({ node: 'attic' })).toMatchObject({ unasked: ['attic'] })
    },
    STEP_MS,
  )

  it(
    '2 real nodes: the overview shows it from its record, and the task that it was given',
    async () => {
      const id = await desk.submit(['--on', 'attic'], 'sleep 600')
      const client = controlClient(desk.dataDir)
      const taskOf = async () => (await client.overview()).tasks.find(({ taskId }) => taskId === id)
      await expect.poll(taskOf, PATIENT).toMatchObject({ state: 'running', node: 'attic', submitter: 'desk' })
      const { machines } = await client.overview()
      expect(machines.find(({ nodeId }) => nodeId === 'attic')).toMatchObject({
        status: 'alive',
        figures: { from: 'record', silence: 'older_version' },
      })
      await desk.cli(['cancel', id])
    },
    STEP_MS,
  )

  it('2 real nodes: the way back names it, because it cannot follow', async () => {
    const change = { name: 'remote', on: false, everywhere: true } as const
    const { told } = await controlClient(desk.dataDir).switches({ change })
    expect(told?.machines).toMatchObject([{ node: 'attic', outcome: 'too_old' }])
  })
})
