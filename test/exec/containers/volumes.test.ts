import { expect, test, vi } from 'vitest'
import type { ContainerPlan } from '../../../src/exec/containers/arguments.ts'
import type { EngineCliRunner } from '../../../src/exec/containers/engine.ts'
import { planNamedVolumes, removeNamedVolumes } from '../../../src/exec/containers/volumes.ts'

const answering = (stdout: string) => ({
  engine: { name: 'podman', path: 'podman' } as const,
  owner: 'desk',
  call: vi.fn<EngineCliRunner>(async () => ({ isOk: true, stdout, stderr: '' })),
})

function plan(volumeKey: string | undefined) {
  const asked: ContainerPlan = Object({
    container: { image: 'db', volumeKey },
    spec: { folders: [{ path: '/mounted' }] },
  })
  return planNamedVolumes(
    answering('{"Volumes":{"/data/":{},"/mounted":{}}}'),
    asked,
    new AbortController().signal,
  )
}

test('the attempts of a task share its volumes, and only those are removed with it', async () => {
  const [own, other] = [await plan('42 a'), await plan('42 b')]
  expect(own).toMatchObject([{ path: '/data' }])
  expect(await plan('42 a')).toEqual(own)
  expect(await plan(undefined)).toEqual([])
  const context = answering([...own, ...other].map(({ name }) => name).join('\n'))
  await removeNamedVolumes(context, '42 a')
  expect(context.call.mock.lastCall?.[0]).toEqual(['podman', 'volume', 'rm', own[0]?.name])
})
