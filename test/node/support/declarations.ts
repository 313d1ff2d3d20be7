/** The requests and streams that a whole node serves. They have no central list, so a node is started once and asked. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ROLES_BY_TREE_KIND } from '../../../src/features/files/node/messages.ts'
import { ALL_CALLS, FEATURES } from '../../../src/features/index.ts'
import { initNode } from '../../../src/library/index.ts'
import { ROLE_TABLE, type Roles } from '../../../src/node/roles/role-table.ts'
import { startNode } from '../../../src/node/start-node.ts'

export const LOOPBACK_FLAGS = { peerHost: '127.0.0.1', peerPort: '0', facadePort: '0', logLevel: 'silent' }

async function askNode() {
  const folder = await mkdtemp(join(tmpdir(), 'populi-declarations-'))
  const dataDir = join(folder, 'node')
  await initNode({ dataDir, nodeId: 'desk' })
  const { node, stop } = await startNode({ features: FEATURES, dataDir, flags: LOOPBACK_FLAGS })
  await stop()
  await rm(folder, { recursive: true })
  return { requests: node.rpc.handled, streams: node.streams.handled }
}

let asked: ReturnType<typeof askNode> | undefined
export function declarations() {
  asked ??= askNode()
  return asked
}

const byName = (rows: readonly { name: string; roles: Roles }[]) =>
  Object.fromEntries(rows.map(({ name, roles }) => [name, roles]))

/** The roles of everything that can be asked of a node, by kind and name. */
export async function allRoles() {
  const { requests, streams } = await declarations()
  const control = byName(Object.values(ALL_CALLS).map(({ route, roles }) => ({ name: route, roles })))
  return {
    ...ROLE_TABLE,
    control,
    request: byName(requests),
    stream: byName(streams),
    tree: ROLES_BY_TREE_KIND,
  }
}
