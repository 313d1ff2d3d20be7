/**
 * Applies an expulsion to the replicated state. An expulsion is not a log entry itself, so the leader revokes the expelled machine's
 * leases and consumes all open invites, whose keys that machine may have read. Both steps use commands that every version supports.
 */
import { z } from 'zod'
import type { AuthorityStateMachine, ClientCommand } from '../../authority/index.ts'
import {
  CodedError,
  encode,
  LIMITS,
  type Logger,
  type PeerId,
  toCodedError,
  type UnixMs,
} from '../../base/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'

const COMMIT_DEADLINE_MS = 5000
/** The most commands that one tick proposes. The rest wait for later ticks. */
const COMMANDS_MAX = 32
/** Store key of the invalidated invites. They are persisted because this node may restart before a leader consumes them. */
const KEY = 'ended-invites'
/** Store key of the invites that this node has created, which the next expulsion invalidates. */
const KEY_OF_MADE = 'made-invites'
/** How many invalidated invites to remember: the limit of open invites, plus as many again for those not replicated yet. */
const ENDED_MAX = 2 * LIMITS.invitesMax

/** Marks invites as invalidated in the store of a stopped node. */
export const saveInvalidatedInvites = (meta: MetaStore, inviteIds: readonly string[]): Promise<void> =>
  meta.put(KEY, encode(inviteIds))

interface ExpulsionDutiesInit {
  readonly self: PeerId
  readonly machine: AuthorityStateMachine
  readonly client: Pick<AuthorityClient, 'execute'>
  readonly isOut: (peer: PeerId) => boolean
  readonly meta: MetaStore
  /** The authority's clock, which decides when invites expire. */
  readonly now: () => UnixMs
  readonly logger: Logger
}

export class ExpulsionEnforcer {
  private readonly init: ExpulsionDutiesInit
  /** Invites that were open when this node learned of an expulsion, newest last. */
  private readonly ended: Set<string>
  /** Invites created by this node, newest last. Log replication may deliver them after the expulsion, or never in a very large mesh. */
  private readonly made: Set<string>
  private isBusy = false

  constructor(init: ExpulsionDutiesInit) {
    this.init = init
    const schema = z.string().max(LIMITS.idBytesMax)
    this.ended = new Set(loadSavedItems(init.meta, KEY, schema, 'ended invite', init.logger))
    this.made = new Set(loadSavedItems(init.meta, KEY_OF_MADE, schema, 'made invite', init.logger))
  }

  /** Records an invite that this node is about to create, so that an expulsion can invalidate it. Only this node can accept it (ADR 0048). */
  inviting(inviteId: string): void {
    this.made.add(inviteId)
    keepNewest(this.made, LIMITS.invitesMax)
    this.save(KEY_OF_MADE, this.made)
  }

  /** Invalidates all open invites. Called when this node learns of an expulsion. */
  heard(): void {
    for (const inviteId of [...this.openInvites().map((invite) => invite.inviteId), ...this.made]) {
      this.ended.delete(inviteId)
      this.ended.add(inviteId)
    }
    keepNewest(this.ended, ENDED_MAX)
    this.save(KEY, this.ended)
    this.made.clear()
    this.save(KEY_OF_MADE, this.made)
  }

  /** Whether an expulsion has invalidated the invite. Every node rejects such an invite at once, even without a leader. */
  hasEnded(inviteId: string): boolean {
    return this.ended.has(inviteId)
  }

  /**
   * Rejects an admission with an invalidated invite. The leader checks this before proposing, because the admitting node may have learned
   * of the expulsion before it received the invite.
   * @throws CodedError `enrol.invite_used`
   */
  refuseEnded(command: ClientCommand): void {
    if (command.type !== 'roster.admit' || !this.hasEnded(command.inviteId)) return
    // Exempt machines that are already in the roster: the leader uses up an invalidated invite by admitting itself again with it.
    if (this.init.machine.rosterEntry(command.entry.peer) === undefined)
      throw new CodedError('enrol.invite_used')
  }

  /** Invites that can still be used. */
  openInvites(): ReturnType<AuthorityStateMachine['invites']> {
    const { machine, now } = this.init
    const at = now()
    return machine.invites().filter(({ usedBy, expiresUnixMs }) => usedBy === undefined && expiresUnixMs > at)
  }

  /** Revokes the leases of expelled machines and uses up invalidated invites. Called periodically on the leader. */
  tick(): void {
    if (this.isBusy) return
    const commands = this.commands().slice(0, COMMANDS_MAX)
    if (commands.length === 0) return
    this.isBusy = true
    const { client, logger } = this.init
    void Promise.all(commands.map((command) => client.execute(command, COMMIT_DEADLINE_MS)))
      .catch((thrown: unknown) =>
        logger.debug({ err: toCodedError(thrown) }, 'leases and invites wait for the next attempt'),
      )
      .finally(() => {
        this.isBusy = false
      })
  }

  private save(key: string, inviteIds: ReadonlySet<string>): void {
    const { meta, logger } = this.init
    meta
      .put(key, encode([...inviteIds]))
      .catch((thrown: unknown) => logger.warn({ err: thrown, key }, 'a list of invites could not be saved'))
  }

  private commands(): readonly ClientCommand[] {
    const { machine, isOut, self } = this.init
    const leases = machine
      .leases()
      .filter(({ holder, revocation }) => revocation === undefined && isOut(holder))
      .map(({ leaseId }) => ({ type: 'lease.revoke', leaseId, force: false }) as const)
    const entry = machine.rosterEntry(self)
    if (this.ended.size === 0 || entry === undefined) return leases
    // Consume each invite by readmitting this node. It is already in the roster, so no limit can make the command fail.
    const invites = this.openInvites()
      .filter(({ inviteId }) => this.ended.has(inviteId))
      .map(({ inviteId }) => ({ type: 'roster.admit', inviteId, entry }) as const)
    return [...leases, ...invites]
  }
}

function keepNewest(inviteIds: Set<string>, max: number): void {
  for (const oldest of inviteIds) {
    if (inviteIds.size <= max) return
    inviteIds.delete(oldest)
  }
}
