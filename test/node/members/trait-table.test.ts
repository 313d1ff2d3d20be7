import { expect, it } from 'vitest'
import { openMemoryStores } from '../../../simulations/world/memory-disk.ts'
import { silentLogger } from '../../../src/base/index.ts'
import type { NodeRecord } from '../../../src/membership/index.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'
import { MachineTraitStore } from '../../../src/node/members/trait-table.ts'
import { entryOf, peerOf } from '../support/virtual-mesh.ts'

it('role and labels of an expelled machine are known after a restart, and `legacy` is not handed on', async () => {
  const { meta } = await openMemoryStores()
  const roster = new MemberRegistry({
    verify: () => ({ role: 'worker' }),
    save: async () => undefined,
    logger: silentLogger,
  })
  roster.add(['attic', 'nas'].map(entryOf))
  const record = { capabilities: { labels: ['photos'] }, fleet_role: 'legacy' } as unknown as NodeRecord
  new MachineTraitStore(meta, roster, silentLogger).learn(peerOf('attic'), record, ['amd'])
  roster.expel(new Set([peerOf('attic')]))
  await expect.poll(() => meta.get('traits')).toBeDefined()
  const registry = new MachineTraitStore(meta, roster, silentLogger)
  expect(registry.of('Attic')).toEqual({ role: 'worker', traits: { labels: ['photos'] } })
  expect(['attic', 'nas'].map((name) => registry.gpuKindsOf(peerOf(name)))).toEqual([['amd'], undefined])
  expect(() => registry.of('nas')).toThrow('has never seen nas running')
  expect(() => registry.of('cellar')).toThrow('expected one of attic, nas')
})
