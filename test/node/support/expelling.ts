import type { ExpulsionView } from '../../../src/node/control/views/expulsion-view.ts'
import type { Identity } from '../../../src/node/identity/index.ts'
import { ExpulsionCommands } from '../../../src/node/mesh/expulsion-commands.ts'
import { TEST_CONFIG, type VirtualMesh } from './virtual-mesh.ts'

/** Waits in virtual time for what a node does. @throws its error */
export async function done<Value>(mesh: VirtualMesh, work: Promise<Value>): Promise<Value> {
  let outcome: { value: Value } | { thrown: unknown } | undefined
  work.then(
    (value) => {
      outcome = { value }
    },
    (thrown: unknown) => {
      outcome = { thrown }
    },
  )
  await mesh.time.until('it is done', () => outcome !== undefined, 60_000)
  if (outcome === undefined || 'thrown' in outcome) throw outcome?.thrown
  return outcome.value
}

export function expellingAt(mesh: VirtualMesh, name: string): ExpulsionCommands {
  const { node, registry, peer, time } = mesh.get(name)
  const identity = { peerId: peer } as Identity
  return new ExpulsionCommands({
    node,
    registry,
    identity,
    clock: time,
    scheduler: time,
    config: TEST_CONFIG,
  })
}

/** Types `populi expel` on the machine `at`. */
export const expel = (mesh: VirtualMesh, at: string, ...nodes: readonly string[]): Promise<ExpulsionView> =>
  done(mesh, expellingAt(mesh, at).expel({ nodes }))
