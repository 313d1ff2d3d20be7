import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { LIMITS } from '../../src/base/index.ts'
import { NIGHTLY } from '../nightly.ts'
import { TestMesh } from './support/mesh.ts'

it('2 real nodes: a keeper takes 1,000 tasks of a laptop, and runs commands and schedules when its queue is full', {
  ...NIGHTLY,
  timeout: 900_000,
}, async () => {
  const mesh = await TestMesh.form(['desk', 'laptop'], (name) => ({
    POPULI_LEASE_TTL_MS: '120000',
    ...(name === 'laptop' && { VOX_MESH_DEVICE_CLASS: 'laptop' }),
  }))
  onTestFinished(() => mesh.end())
  const [desk, laptop] = [mesh.get('desk'), mesh.get('laptop')]
  const request = { argv: ['sleep', '3600'], on: 'desk', cwd: undefined, env: {}, timeoutMs: undefined }
  const { taskId } = await controlClient(laptop.dataDir).submit(request)
  const submit = async ({ dataDir }: DemoNode, count: number): Promise<void> => {
    const client = controlClient(dataDir)
    for (let at = 0; at < count; at++) await client.submit({ ...request, after: [{ taskId, anyEnd: false }] })
  }
  await submit(laptop, 999)
  await expect.poll(async () => (await controlClient(desk.dataDir).tasks()).length).toBe(1000)
  await submit(desk, LIMITS.submitterTasksMax - 1000)

  const err = expect.stringContaining(`desk has ${LIMITS.submitterTasksMax} unfinished tasks`)
  for (const node of [desk, laptop])
    expect(await node.call(['submit', '--keeper', 'desk', '--', 'true'])).toMatchObject({ code: 5, err })
  const project = join(mesh.folder, 'project')
  mkdirSync(project)
  for (const options of [[], ['--files'], ['--array', '1-1']])
    expect(await desk.cli(['run', '--on', 'desk', ...options, '--', 'echo', 'ran'], '', project)).toBe(
      'ran\n',
    )
  await desk.cli(['schedule', 'add', 'note', '--cron', '0 0 29 2 *', '--on', 'desk', '--', 'echo', 'due'])
  expect(await desk.cli(['schedule', 'run', '-f', 'note'])).toBe('due\n')
})
