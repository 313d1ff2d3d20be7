import { type CodedError, toCodedError, unixMs } from '../../../src/base/index.ts'
import { createLegacyMesh } from '../../../src/features/legacy/node/legacy-mesh.ts'
import type { LegacyMesh, NewMessage } from '../../../src/http/index.ts'
import { peerOf, TEST_CONFIG, type VirtualMesh } from './virtual-mesh.ts'

/** The façade's side of one node of a virtual mesh. */
export function legacyMeshAt(mesh: VirtualMesh, name: string, messagesMax = 50_000): LegacyMesh {
  const { node, time } = mesh.get(name)
  return createLegacyMesh({
    node,
    clock: time,
    scheduler: time,
    leaseTtlMs: TEST_CONFIG.leaseTtlMs,
    messagesMax,
    nameOf: (peer) => mesh.nodes.find((one) => peerOf(one.name) === peer)?.name,
  })
}

export const message = (more: Partial<NewMessage> = {}): NewMessage => ({
  sender: '1',
  receiver: '2',
  type: 't',
  payload: 'x',
  priority: 128,
  ...more,
})

export const record = (id: string, more: Readonly<Record<string, unknown>> = {}) => ({
  id,
  capabilities: {},
  version: 'x',
  last_seen_unix_ms: unixMs(0),
  ...more,
})

/** The result of the work, after as much virtual time as it needs. */
export async function outcome<Value>(mesh: VirtualMesh, work: Promise<Value>): Promise<Value | CodedError> {
  let result: { readonly value: Value | CodedError } | undefined
  work.then(
    (value) => {
      result = { value }
    },
    (thrown: unknown) => {
      result = { value: toCodedError(thrown) }
    },
  )
  await mesh.time.until('it is answered', () => result !== undefined, 20_000)
  return (result as unknown as { readonly value: Value | CodedError }).value
}
