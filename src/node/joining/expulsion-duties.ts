/**
 * Applies an expulsion to the replicated state. The leader does this, because an expulsion itself is no entry of the
 * log: the leases of the expelled machine are revoked, and all invites that were open are used up, because the machine may
 * have read their keys. Both take commands that every version knows.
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
import { type MetaStore, savedItems } from '../../store/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'

const COMMIT_DEADLINE_MS = 5000
/** The rest follows with the next calls. */
const COMMANDS_MAX = 32
/** Where the ended invites are kept, because a leader may use them up only after this node has restarted. */
const KEY = 'ended-invites'
/** Where this node keeps the invites that it has made and that end with the next expulsion. */
const KEY_OF_MADE = 'made-invites'
/** All that can be open in the replicated state, and as many that were made here and are not in it yet. */
const ENDED_MAX = 2 * LIMITS.invitesMax

/** Ends invites in the store of a stopped node. */
export const saveEndedInvites = (meta: MetaStore, inviteIds: readonly string[]): Promise<void> =>
  meta.put(KEY, encode(inviteIds))

interface ExpulsionDutiesInit {
  readonly self: PeerId
  readonly machine: AuthorityStateMachine
  readonly client: Pick<AuthorityClient, 'execute'>
  readonly isOut: (peer: PeerId) => boolean
  readonly meta: MetaStore
  /** The clock by which the authority judges invites. */
  readonly now: () => UnixMs
  readonly logger: Logger
}

export class ExpulsionDuties {
  private readonly init: ExpulsionDutiesInit
  /** Invites that were open when this node heard of an expulsion, the newest last. */
  private readonly ended: Set<string>
  /** Invites of this node, the newest last. The log may bring them only after the expulsion, or not at all in a very large mesh. */
  private readonly made: Set<string>
  private isBusy = false

  constructor(init: ExpulsionDutiesInit) {
    this.init = init
    const schema = z.string().max(LIMITS.idBytesMax)
    this.ended = new Set(savedItems(init.meta, KEY, schema, 'ended invite', init.logger))
    this.made = new Set(savedItems(init.meta, KEY_OF_MADE, schema, 'made invite', init.logger))
  }

  /** This node is about to make an invite, which nobody else can answer (ADR 0048). */
  inviting(inviteId: string): void {
    this.made.add(inviteId)
    keepNewest(this.made, LIMITS.invitesMax)
    this.save(KEY_OF_MADE, this.made)
  }

  /** This node has heard of an expulsion. */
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

  /** Whether the invite ended with an expulsion. Each node refuses it at once, with or without a leader. */
  hasEnded(inviteId: string): boolean {
    return this.ended.has(inviteId)
  }

  /**
   * The leader calls this before it proposes a command. The node that admits a machine may have heard of the expulsion before
   * it had the invite. @throws CodedError `enrol.invite_used`
   */
  refuseEnded(command: ClientCommand): void {
    if (command.type !== 'roster.admit' || !this.hasEnded(command.inviteId)) return
    // The leader itself uses an invite up with the entry of a machine that was admitted before.
    if (this.init.machine.rosterEntry(command.entry.peer) === undefined)
      throw new CodedError('enrol.invite_used')
  }

  /** Invites that can still be used. */
  openInvites(): ReturnType<AuthorityStateMachine['invites']> {
    const { machine, now } = this.init
    const at = now()
    return machine.invites().filter(({ usedBy, expiresUnixMs }) => usedBy === undefined && expiresUnixMs > at)
  }

  /** The leader calls this again and again. */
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
    // An invite is used up by a machine that belongs to the mesh already. No limit can keep this from succeeding.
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
