import type { MeshNodeInit } from './mesh-node-init.ts'
import { Rights } from '../roles/rights.ts'
import { guardedTransport } from '../transport/guarded-transport.ts'

/** The rights of all machines, as the roster knows them, and the same node over a transport that obeys them. */
export function guardedInit(given: MeshNodeInit): { readonly init: MeshNodeInit; readonly rights: Rights } {
  const { transport, book, logger } = given
  const rights = new Rights({
    self: transport.self,
    roleOf: (peer) => book.roleOf(peer),
    nameOf: (peer) => book.nodeIdOf(peer),
  })
  const guarded = guardedTransport(transport, rights, logger.child({ room: 'net' }))
  return { init: { ...given, transport: guarded }, rights }
}
