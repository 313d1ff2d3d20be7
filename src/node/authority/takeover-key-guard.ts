/**
 * During the wait after a takeover (`authority/takeover-wait.ts`), the leader may grant leases only for the keys of new tasks. For any
 * other key, the old leader may have granted a lease that this log lacks.
 */

import type { AuthorityStateMachine, ClientCommand, Lease } from '../../authority/index.ts'
import { CodedError, type PeerId, type ScopeKey } from '../../base/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { IS_LEASE_KEY_NEW_RPC } from './takeover-messages.ts'

const ANSWER_MS = 1000

/** Builds the same error that the state machine returns for a key that is already leased. */
function refusalBy({ scopeKey, holder, leaseId, ttlMs, client, revocation }: Lease): CodedError {
  const details = { scopeKey, holder: client?.nodeId ?? holder, leaseId }
  return revocation === undefined
    ? new CodedError('lease.held', details)
    : new CodedError('lease.cooling', { ...details, ttlMs })
}

interface Mesh {
  readonly rpc: Rpc
  readonly authority: { readonly machine: AuthorityStateMachine }
  readonly submitter: { isNew(key: ScopeKey): boolean }
}

export class TakeoverKeyGuard {
  private readonly mesh: Mesh
  /** The keys confirmed as new during the current takeover wait. The old leader cannot have leased them. */
  private readonly known = new Set<ScopeKey>()

  constructor(mesh: Mesh) {
    this.mesh = mesh
    mesh.rpc.handle(IS_LEASE_KEY_NEW_RPC, (key) => mesh.submitter.isNew(key))
  }

  /**
   * Resolves when the leader may propose the command, or returns `undefined` if it may do so at once.
   * @throws CodedError `lease.held` if the takeover wait blocks the key.
   */
  check(from: PeerId, command: ClientCommand): Promise<void> | undefined {
    const { machine } = this.mesh.authority
    if (command.type !== 'lease.grant' && command.type !== 'exec.grant') return undefined
    const { scopeKey } = command
    const wait = machine.takeoverWait
    if (wait === undefined) this.known.clear()
    if (wait === undefined || this.known.has(scopeKey)) return undefined
    const current = machine.leaseOf(scopeKey)
    if (current !== undefined) {
      // A legacy client may reacquire its own lease.
      if (command.type === 'exec.grant' && current.client?.nodeId === command.claimer) return undefined
      // Reject now instead of proposing: the proposal could apply after this lease is released, and by then the old leader may have granted the key again.
      throw refusalBy(current)
    }
    return this.ask(from, scopeKey).then((isNew) => {
      if (!isNew) throw refusalBy({ ...wait, scopeKey })
      this.known.add(scopeKey)
    })
  }

  /** Asks the requester whether the key belongs to a new task. Any failure counts as no. */
  private async ask(from: PeerId, key: ScopeKey): Promise<boolean> {
    try {
      return await this.mesh.rpc.request(from, IS_LEASE_KEY_NEW_RPC, key, ANSWER_MS)
    } catch (thrown) {
      if (thrown instanceof CodedError) return false
      throw thrown
    }
  }
}
