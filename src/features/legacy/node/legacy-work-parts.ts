import { legacyPeer } from '../../../authority/index.ts'
import type { Clock, Logger } from '../../../base/index.ts'
import { blake3Hex, type LegacyMesh, type StoredMessage } from '../../../http/index.ts'
import { obstacleOf } from '../../../membership/index.ts'
import type { WholeConfig } from '../../../node/config/index.ts'
import { type Identity, ResultKey } from '../../../node/identity/index.ts'
import type { RosterBook, Scheduler, Submitter } from '../../../node/index.ts'
import type { HandOverParts } from './hand-over.ts'
import type { LegacyNodeParts } from './legacy-authority.ts'
import { isSilent } from './legacy-executor.ts'
import { storedMessage } from './legacy-letters.ts'
import { createLegacyMesh } from './legacy-mesh.ts'
import { LegacyWork } from './legacy-work.ts'

/** Only this many of the newest messages of the inbox are scanned. Older ones follow when these are done. */
const ROWS_MAX = 256

export interface LegacyWorkParts {
  readonly config: WholeConfig
  readonly identity: Identity
  readonly node: LegacyNodeParts & { readonly submitter: Submitter }
  readonly book: RosterBook
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export function createLegacyWork(parts: LegacyWorkParts, command: string): LegacyWork {
  const { config, identity, node, logger } = parts
  const { workAgent } = config.facade
  const key = new ResultKey(identity.key.exportSeed())
  const agent = String(workAgent)
  const publicKey = Buffer.from(key.publicKey).toString('hex')
  logger.info({ agent, publicKey }, 'this node runs tasks of legacy orchestrators while it lends')
  return new LegacyWork({
    agent,
    command,
    nodeId: identity.nodeId,
    mesh: meshOf(parts),
    inbox: () => inboxOf(parts, agent),
    submitter: node.submitter,
    attest: async (payload) => {
      const payloadBlake3Hex = await blake3Hex(Buffer.from(payload))
      const signature = key.sign(Buffer.from(payloadBlake3Hex, 'hex'))
      return { payloadBlake3Hex, workerSignature: Buffer.from(signature).toString('base64') }
    },
    leaseTtlMs: config.leaseTtlMs,
    remote: config.remote,
    scheduler: parts.scheduler,
    logger: logger.child({ room: 'legacy' }),
  })
}

/** For tasks that this node hands over to legacy workers. */
export function handOverParts(parts: Omit<LegacyWorkParts, 'identity'>): HandOverParts {
  const { node, clock, scheduler } = parts
  return {
    mesh: meshOf(parts),
    inbox: (agent) => inboxOf(parts, agent),
    isThere: (nodeId) => {
      const found = node.authority.machine.legacy.nodes.get(nodeId)
      if (found === undefined || isSilent(found.seenUnixMs, node.authorityNow)) return false
      return obstacleOf(node.orders.standing(legacyPeer(found.since))) === undefined
    },
    clock,
    scheduler,
  }
}

export function meshOf(parts: Omit<LegacyWorkParts, 'identity'>): LegacyMesh {
  const { config, book } = parts
  const { leaseTtlMs, facade } = config
  const nameOf: RosterBook['nodeIdOf'] = (peer) => book.nodeIdOf(peer)
  return createLegacyMesh({ ...parts, leaseTtlMs, messagesMax: facade.messagesMax, nameOf })
}

/** Read from this node's own state, so no other node is asked. */
function inboxOf({ node }: Pick<LegacyWorkParts, 'node'>, agent: string): StoredMessage[] {
  const { mailbox } = node.authority.machine.legacy
  const letters = mailbox.list(agent, Number.POSITIVE_INFINITY, ROWS_MAX)
  return letters.map((letter) => storedMessage(letter, mailbox.claimOf(letter.id, node.authorityNow)))
}
