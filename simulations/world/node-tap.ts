/**
 * Reports what one process of a node does. It stands between the node and its stores and transport. Facts that no
 * interface shows (role, commit index, Raft messages, applied entries, answers to clients) are taken from the core's
 * status and by wrapping methods of this one node object, so production code needs no hooks.
 */

import {
  type AuthorityEvent,
  type AuthorityStateMachine,
  type ClientCommand,
  decodeSnapshot,
  type SavedAuthorityState,
} from '../../src/authority/index.ts'
import {
  type LeaseId,
  logIndex,
  type PeerId,
  present,
  type ScopeKey,
  type Term,
  toCodedError,
  unreachable,
} from '../../src/base/index.ts'
import type { MeshNode } from '../../src/node/index.ts'
import type { Entry, LogWrite, RaftMessage, SavedLog } from '../../src/raft/index.ts'
import type { NodeStores } from '../../src/store/index.ts'
import type { LeaseCall, LeaseOutcome, ObservedFact } from '../observation.ts'
import { scheduleFact } from '../schedule-facts.ts'
import { baseFact, digestSnapshot, entryFact, hardStateFact, savedLogFact, stateDigest } from './facts.ts'

type SnapshotWrite = Parameters<NodeStores['installSnapshot']>[0]

interface TapInit {
  readonly node: PeerId
  readonly observe: (fact: ObservedFact) => void
  /** The key of each lease whose grant any node of this world has applied. */
  readonly keyOfLease: Map<LeaseId, ScopeKey>
  /** Numbers the operations of this machine's client across all its processes. */
  readonly nextOp: () => number
}

/** The replicas' states are compared at every eighth applied entry. */
const COMPARED_EVERY = 8

/** Refusals of the state machine. Any other error leaves the outcome of the operation open. */
const REFUSALS: ReadonlySet<string> = new Set([
  'lease.held',
  'lease.unknown',
  'lease.not_holder',
  'lease.too_many',
  'credential.invalid',
])

export class NodeTap {
  private readonly node: PeerId
  private readonly tell: (fact: ObservedFact) => void
  private readonly init: TapInit
  /** Operations of this process without an answer. */
  private readonly open = new Set<number>()
  private over = false
  private mesh: MeshNode | undefined
  private applying: readonly Entry[] = []
  private role = ''
  private commitIndex = logIndex(0)
  private votedForItselfIn: Term | undefined

  constructor(init: TapInit) {
    const { node, observe } = init
    this.init = init
    this.node = node
    this.tell = (fact) => (this.over ? undefined : observe(fact))
  }

  /** Number of operations of this process that wait for an answer. */
  get openOperations(): number {
    return this.open.size
  }

  /** The process has ended. Whatever its promises still do is ignored. */
  end(): void {
    for (const op of [...this.open]) this.lost(op)
    this.over = true
  }

  began(life: number, log: SavedLog, saved: SavedAuthorityState): void {
    const { node } = this
    const { appliedIndex } = saved
    this.tell({
      type: 'life-began',
      node,
      life,
      log: savedLogFact(log),
      appliedIndex,
      stateDigest: stateDigest(saved.records),
    })
  }

  stores(stores: NodeStores): NodeStores {
    const { log } = stores
    const { node } = this
    return {
      ...stores,
      log: {
        load: () => log.load(),
        append: (write) => this.written(write, () => log.append(write)),
        compact: (base) => {
          this.tell({ type: 'log-compacted', node, base: baseFact(base) })
          return log.compact(base)
        },
      },
      rejoin: {
        get reason() {
          return stores.rejoin.reason
        },
        get isPending() {
          return stores.rejoin.isPending
        },
        begin: () => stores.rejoin.begin(),
        // The log is dropped except for what the state machine has applied, which equals installing a snapshot of the
        // node's own state.
        done: (hardState, base) =>
          this.replaced({ hardState, base, records: this.records() }, () =>
            stores.rejoin.done(hardState, base),
          ),
      },
      installSnapshot: (snapshot) => this.replaced(snapshot, () => stores.installSnapshot(snapshot)),
    }
  }

  private records(): ReadonlyMap<string, Uint8Array> {
    return decodeSnapshot(present(this.mesh, 'a node that runs').authority.machine.snapshot())
  }

  private async replaced(snapshot: SnapshotWrite, write: () => Promise<void>): Promise<void> {
    this.poll()
    const fact = {
      node: this.node,
      hardState: hardStateFact(snapshot.hardState),
      base: baseFact(snapshot.base),
      stateDigest: stateDigest(snapshot.records),
    }
    this.tell({ type: 'snapshot-installing', ...fact })
    await write()
    this.tell({ type: 'snapshot-installed', ...fact })
  }

  attach(mesh: MeshNode): void {
    this.mesh = mesh
    this.watchCore(mesh.core)
    this.watchAuthority(mesh)
    this.watchClient(mesh.client)
  }

  /** Reads `key` at the authority, and reports that as one operation. */
  async view(key: ScopeKey, deadlineMs: number): Promise<void> {
    const op = this.invoked({ kind: 'view', key })
    try {
      const { leases } = await present(this.mesh, 'a node that runs').client.view(deadlineMs)
      const lease = leases.find(({ scopeKey }) => scopeKey === key)
      this.answered(op, { ok: true, leaseId: lease?.leaseId, holder: lease?.holder })
    } catch {
      this.lost(op)
    }
  }

  private watchCore(core: MeshNode['core']): void {
    const ready = core.ready.bind(core)
    core.ready = () => {
      const now = ready()
      this.poll()
      for (const message of now.messages) this.leaving(message)
      return now
    }
  }

  private watchAuthority(mesh: MeshNode): void {
    this.commitIndex = mesh.core.status.commitIndex
    const { authority } = mesh
    const { machine } = authority
    const [apply, applyOne, skip, propose] = [
      authority.apply.bind(authority),
      machine.apply.bind(machine),
      machine.skip.bind(machine),
      authority.propose.bind(authority),
    ]
    authority.apply = (entries) => {
      this.poll()
      this.applying = entries
      return apply(entries)
    }
    machine.apply = (index, term, data) => {
      const result = applyOne(index, term, data)
      this.recordApplied(machine, index)
      for (const event of result.events) this.recordEvent(index, event)
      return result
    }
    machine.skip = (index) => {
      skip(index)
      this.recordApplied(machine, index)
    }
    authority.propose = (requester, request, command) => {
      const before = mesh.core.status.lastIndex
      const answer = propose(requester, request, command)
      const index = mesh.core.status.lastIndex
      if (index === before) return answer
      return answer.then((given) => {
        this.tell({ type: 'acknowledged', node: this.node, index })
        return given
      })
    }
  }

  /** Observes every operation on leases that this node requests, whichever part of it does. */
  private watchClient(client: MeshNode['client']): void {
    const execute = client.execute.bind(client)
    client.execute = async (command, deadlineMs) => {
      const call = this.callOf(command)
      if (call === undefined) return execute(command, deadlineMs)
      const op = this.invoked(call)
      try {
        const granted = await execute(command, deadlineMs)
        this.answered(op, {
          ok: true,
          ...(call.kind === 'grant' ? { leaseId: granted.answer.id as LeaseId } : {}),
        })
        return granted
      } catch (thrown) {
        const { code } = toCodedError(thrown)
        if (REFUSALS.has(code)) this.answered(op, { ok: false, code })
        else this.lost(op)
        throw thrown
      }
    }
  }

  private callOf(command: ClientCommand): LeaseCall | undefined {
    switch (command.type) {
      case 'lease.grant':
        return { kind: 'grant', key: command.scopeKey, holder: command.holder, ttlMs: command.ttlMs }
      case 'schedule.lease':
        return {
          kind: 'grant',
          key: `task:${command.taskId}` as ScopeKey,
          holder: this.node,
          ttlMs: command.ttlMs,
        }
      case 'lease.renew':
      case 'lease.release': {
        const { leaseId } = command
        const key = this.init.keyOfLease.get(leaseId)
        const kind = command.type === 'lease.renew' ? 'renew' : 'release'
        return key === undefined ? undefined : { kind, key, leaseId }
      }
      case 'lease.revoke': {
        const { leaseId, force } = command
        const key = this.init.keyOfLease.get(leaseId)
        return key === undefined ? undefined : { kind: 'revoke', key, leaseId, force }
      }
      case 'session.open':
      case 'invite.create':
      case 'roster.admit':
      case 'legacy.join':
      case 'legacy.beat':
      case 'legacy.leave':
      case 'legacy.degrade':
      case 'mail.deliver':
      case 'mail.claim':
      case 'mail.renew':
      case 'mail.acknowledge':
      case 'exec.grant':
      case 'exec.renew':
      case 'exec.release':
      case 'once.use':
      case 'schedule.put':
      case 'schedule.remove':
      case 'schedule.pause':
      case 'schedule.run':
      case 'schedule.cancel':
        return undefined
      default:
        return unreachable(command)
    }
  }

  private invoked(call: LeaseCall): number {
    const op = this.init.nextOp()
    this.open.add(op)
    this.tell({ type: 'op-invoked', node: this.node, client: this.node, op, call })
    return op
  }

  private answered(op: number, outcome: LeaseOutcome): void {
    if (this.open.delete(op))
      this.tell({ type: 'op-answered', node: this.node, client: this.node, op, outcome })
  }

  private lost(op: number): void {
    if (this.open.delete(op)) this.tell({ type: 'op-lost', node: this.node, client: this.node, op })
  }

  /** A message that the core has produced. The driver sends it in the same step. */
  private leaving(message: RaftMessage): void {
    const { node } = this
    const { term } = message
    if (message.type === 'vote-response' && message.granted)
      this.tell({ type: 'vote-sent', node, term, candidate: message.to })
    else if (message.type === 'append-accepted')
      this.tell({ type: 'append-accepted', node, term, index: message.matchIndex })
  }

  /**
   * Reports the role and the commit index if they have changed. Whatever changes them also makes the core ready, so no
   * change is missed.
   */
  private poll(): void {
    if (this.mesh === undefined || this.over) return
    const { node } = this
    const { role, term, leader, commitIndex } = this.mesh.core.status
    const now = `${role} ${term} ${leader}`
    if (now !== this.role) {
      this.role = now
      if (role === 'leader') this.votesForItself(term)
      this.tell({ type: 'role-changed', node, role, term, leader })
    }
    if (commitIndex > this.commitIndex) {
      this.commitIndex = commitIndex
      this.tell({ type: 'commit-advanced', node, index: commitIndex })
    }
  }

  private votesForItself(term: Term): void {
    if (this.votedForItselfIn === term) return
    this.votedForItselfIn = term
    this.tell({ type: 'vote-sent', node: this.node, term, candidate: this.node })
  }

  private async written({ hardState, entries }: LogWrite, write: () => Promise<void>): Promise<void> {
    this.poll()
    this.tell({
      type: 'log-writing',
      node: this.node,
      hardState: hardState === undefined ? undefined : hardStateFact(hardState),
      entries: entries.map(entryFact),
    })
    await write()
    this.tell({ type: 'log-written', node: this.node })
    // From this moment on the core counts its own vote.
    if (hardState?.vote === this.node) this.votesForItself(hardState.term)
  }

  private recordApplied(machine: AuthorityStateMachine, index: number): void {
    const first = present(this.applying[0], 'the entries that are applied')
    const entry = present(this.applying[index - first.index], 'the entry that is applied')
    const fact = { type: 'entry-applied', node: this.node, entry: entryFact(entry) } as const
    // The snapshot shows the state that a restart would find, but creating it costs in proportion to the size of the
    // state.
    const isCompared = index % COMPARED_EVERY === 0
    this.tell(isCompared ? { ...fact, stateDigest: digestSnapshot(machine.snapshot()) } : fact)
  }

  private recordEvent(index: number, event: AuthorityEvent): void {
    const at = { node: this.node, index: logIndex(index) }
    switch (event.type) {
      case 'lease-granted': {
        const { scopeKey: key, leaseId, holder, ttlMs } = event.lease
        this.init.keyOfLease.set(leaseId, key)
        this.tell({ type: 'lease-granted', ...at, key, leaseId, holder, ttlMs })
        return
      }
      case 'lease-renewed': {
        const { scopeKey: key, leaseId, ttlMs } = event.lease
        this.tell({ type: 'lease-renewed', ...at, key, leaseId, ttlMs })
        return
      }
      case 'lease-revoked': {
        const { scopeKey: key, leaseId } = event.lease
        this.tell({ type: 'lease-revoked', ...at, key, leaseId })
        return
      }
      case 'lease-ended': {
        const { scopeKey: key, leaseId } = event.lease
        // If an end was not observed here, the nodes that applied it report it.
        if (event.how !== 'unseen') this.tell({ type: 'lease-ended', ...at, key, leaseId, how: event.how })
        return
      }
      case 'schedule-changed': {
        const row = present(this.mesh?.authority.machine.schedule(event.name), 'the changed schedule')
        this.tell(scheduleFact(this.node, index, row))
        return
      }
      case 'peer-admitted':
      case 'legacy-joined':
      case 'legacy-left':
      case 'mail-dropped':
      case 'state-installed':
        return
      default:
        return unreachable(event)
    }
  }
}
