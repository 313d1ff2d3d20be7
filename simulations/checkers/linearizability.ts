/**
 * The whole lease history of each scope key is linearizable: every operation seems to take effect at one instant
 * between its invocation and its answer. `lease-model.ts` defines a key, `linear-search.ts` searches for the order, and
 * this file collects the histories from the observations.
 *
 * Keys are independent objects, so each has its own history (linearizability is local: Herlihy and Wing 1990). Besides
 * the operations of clients, a history contains two kinds of facts from the log. An *expiry* takes effect between the
 * first application of the lease's grant and its own. A *grant that no client received* must be explained by an
 * operation of unknown outcome. So a request that was executed twice is found even if it did no harm.
 *
 * Real time is the order of the observations, because the simulator runs one event after another.
 *
 * A history is judged in pieces, cut where no operation of the key is under way. What follows then depends only on the
 * possible states of the key, and on the operations of unknown outcome, which are passed on to the next piece.
 *
 * All histories end with a takeover, because the new log may lack what only the lost majority knew.
 */
import type { LeaseId, PeerId, ScopeKey } from '../../src/base/index.ts'
import type { LeaseOutcome, Observation, Observed } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import type { Checker, Sink } from './checker.ts'
import { isClient } from './client-holder.ts'
import { meaningOf, NEVER_GRANTED } from './lease-model.ts'
import { type Frontier, type HistoryOp, searchOrders } from './linear-search.ts'

/**
 * A key is judged as soon as it has this many operations and none is under way. Long pieces cost memory, short ones
 * time.
 */
const PIECE_OPS_MIN = 32
/** A key that was always busy for this many operations is given up as undecided. */
const PIECE_OPS_MAX = 4096
/** Number of operations remembered for all keys. Beyond it, idle keys are judged and forgotten. */
const REMEMBERED_OPS_MAX = 16_384
/**
 * Limit for the steps of one search. Our histories need a few per operation. Beyond the limit a search is undecided.
 */
const SEARCH_STATES_MAX = 100_000
/**
 * Number of operations of unknown outcome that a key passes on. A message that is older than this many others never
 * arrives.
 */
const UNKNOWN_OPS_MAX = 64

interface Grant {
  readonly leaseId: LeaseId
  readonly holder: PeerId
  readonly at: number
}

class KeyHistory {
  readonly underWay = new Map<string, { readonly invoked: number; readonly from: Observed<'op-invoked'> }>()
  ops: HistoryOp[] = []
  /** Operations of unknown outcome from earlier pieces. */
  carried: HistoryOp[] = []
  starts: readonly Frontier[] = [{ state: NEVER_GRANTED, used: new Set() }]
  readonly grants = new Map<LeaseId, Grant>()
  readonly told = new Set<LeaseId>()
  over = false
}

export class Linearizability implements Checker {
  readonly name = 'linearizability'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly keys = new Map<ScopeKey, KeyHistory>()
  private readonly keyOfOp = new Map<string, ScopeKey>()
  private place = 0
  private remembered = 0
  private sweepAt = REMEMBERED_OPS_MAX
  private nowMs = 0
  private isOver = false

  constructor(sink: Sink, leases: AppliedLeases) {
    this.sink = sink
    this.leases = leases
  }

  observe(observation: Observation): void {
    if (this.isOver) return
    this.place++
    this.nowMs = observation.atMs
    switch (observation.type) {
      case 'took-over':
        this.finish()
        this.isOver = true
        return
      case 'op-invoked': {
        const { client, op, call } = observation
        this.keyOfOp.set(`${client} ${op}`, call.key)
        this.of(call.key).underWay.set(`${client} ${op}`, { invoked: this.place, from: observation })
        return
      }
      case 'op-answered':
        return this.settle(observation, observation.outcome)
      case 'op-lost':
        return this.settle(observation, undefined)
      case 'lease-granted':
        if (this.leases.isFirstApply(observation)) this.granted(observation)
        return
      case 'lease-ended':
        if (observation.how === 'expired' && this.leases.isFirstApply(observation)) this.expired(observation)
        return
      default:
        return
    }
  }

  finish(): void {
    for (const [key, history] of this.keys) {
      for (const { invoked, from } of history.underWay.values())
        this.add(history, toOp(from, invoked, Number.POSITIVE_INFINITY, undefined))
      history.underWay.clear()
      this.judge(key, history)
    }
    this.keys.clear()
  }

  private of(key: ScopeKey): KeyHistory {
    const known = this.keys.get(key)
    if (known !== undefined) return known
    const history = new KeyHistory()
    this.keys.set(key, history)
    return history
  }

  private granted({ key, leaseId, holder }: Observed<'lease-granted'>): void {
    this.of(key).grants.set(leaseId, { leaseId, holder, at: this.place })
  }

  private expired({ key, leaseId }: Observed<'lease-ended'>): void {
    const history = this.of(key)
    const invoked = history.grants.get(leaseId)?.at ?? 0
    this.add(history, {
      label: `expiry of lease ${leaseId}`,
      // Between the grant and the next observation. Positions are whole numbers.
      invoked: invoked + 0.5,
      answered: this.place,
      action: { kind: 'expired', leaseId },
    })
  }

  private settle(
    { client, op }: Observed<'op-answered'> | Observed<'op-lost'>,
    outcome: LeaseOutcome | undefined,
  ): void {
    const name = `${client} ${op}`
    const key = this.keyOfOp.get(name)
    this.keyOfOp.delete(name)
    if (key === undefined) return
    const history = this.of(key)
    const underWay = history.underWay.get(name)
    history.underWay.delete(name)
    if (underWay === undefined) return
    const isKnown = outcome !== undefined && meaningOf(outcome) === 'known'
    if (outcome?.ok === true && underWay.from.call.kind === 'grant' && outcome.leaseId !== undefined)
      history.told.add(outcome.leaseId)
    const answered = isKnown ? this.place : Number.POSITIVE_INFINITY
    const done = toOp(underWay.from, underWay.invoked, answered, isKnown ? outcome : undefined)
    if (isKnown || done.action.kind !== 'call' || done.action.call.kind !== 'view') this.add(history, done)
    if (history.underWay.size === 0 && history.ops.length >= PIECE_OPS_MIN) this.judge(key, history)
    else if (history.ops.length > PIECE_OPS_MAX) this.giveUp(key, history, 'was never at rest')
    if (this.remembered > this.sweepAt) this.sweep()
  }

  private add(history: KeyHistory, op: HistoryOp): void {
    if (history.over) return
    history.ops.push(op)
    this.remembered++
  }

  private judge(key: ScopeKey, history: KeyHistory): void {
    if (history.over) return
    const untold = [...history.grants.values()].filter(({ leaseId }) => !history.told.has(leaseId))
    const facts = untold.map(
      ({ leaseId, holder, at }): HistoryOp => ({
        label: `grant of lease ${leaseId} to ${holder}, which no client received`,
        invoked: at,
        answered: at,
        action: { kind: 'granted', leaseId },
      }),
    )
    const ops = [...history.carried, ...history.ops, ...facts].sort((a, b) => a.invoked - b.invoked)
    const grants = [...new Set([...history.told, ...history.grants.keys()])]
      .sort((a, b) => a - b)
      .map((leaseId) => ({
        leaseId,
        untoldHolder: untoldHolder(history, leaseId),
      }))
    const result = searchOrders({ ops, grants, starts: history.starts, statesMax: SEARCH_STATES_MAX })
    if (result.verdict === 'linearizable') return this.goOn(history, result.ends)
    if (result.verdict === 'undecided') return this.giveUp(key, history, 'has too many possible orders')
    const { blocked, explained } = result
    const known = ops.filter((op) => op.answered !== Number.POSITIVE_INFINITY).length
    this.sink.violation({
      checker: this.name,
      message: `no order explains the history of ${key}: ${explained} of ${known} operations fit; the first that does not is ${blocked?.label ?? 'unknown'}`,
      atMs: this.nowMs,
    })
    this.stop(history)
  }

  /** The next piece begins in one of the states in which this one may have ended. */
  private goOn(history: KeyHistory, ends: readonly Frontier[]): void {
    const mayCome = (op: HistoryOp): boolean =>
      ends.some(({ state, used }) => {
        if (used.has(op) || op.action.kind !== 'call') return false
        const { call } = op.action
        return !('leaseId' in call) || call.leaseId > state.lastId || call.leaseId === state.held?.leaseId
      })
    this.remembered -= history.carried.length + history.ops.length
    history.carried = [...history.carried, ...history.ops]
      .filter((op) => op.answered === Number.POSITIVE_INFINITY && mayCome(op))
      .slice(-UNKNOWN_OPS_MAX)
    this.remembered += history.carried.length
    const carried = new Set(history.carried)
    history.starts = ends.map(({ state, used }) => ({
      state,
      used: new Set([...used].filter((op) => carried.has(op))),
    }))
    history.ops = []
    const oldest = Math.min(...ends.map(({ state }) => state.lastId))
    for (const leaseId of history.grants.keys()) if (leaseId < oldest) history.grants.delete(leaseId)
    for (const leaseId of history.told) if (leaseId < oldest) history.told.delete(leaseId)
  }

  private giveUp(key: ScopeKey, history: KeyHistory, why: string): void {
    const message = `the history of ${key} ${why}: the rest is not judged`
    this.sink.undecided({ checker: this.name, message, atMs: this.nowMs })
    this.stop(history)
  }

  private stop(history: KeyHistory): void {
    this.remembered -= history.carried.length + history.ops.length
    history.over = true
    history.ops = []
    history.carried = []
    history.grants.clear()
    history.told.clear()
  }

  /** Judges every idle key, and forgets those that are free and have no operation left. */
  private sweep(): void {
    for (const [key, history] of this.keys) {
      if (history.underWay.size > 0) continue
      this.judge(key, history)
      const isFree = history.starts.every(({ state }) => state.held === undefined)
      if (isFree && history.carried.length === 0 && !history.over) this.keys.delete(key)
    }
    // The next sweep waits until as many operations have been added again.
    this.sweepAt = Math.max(REMEMBERED_OPS_MAX, 2 * this.remembered)
  }
}

/** A legacy client may have received its lease through an earlier request, whose answer was lost. */
function untoldHolder({ told, grants }: KeyHistory, leaseId: LeaseId): PeerId | undefined {
  const holder = grants.get(leaseId)?.holder
  return told.has(leaseId) && !(holder !== undefined && isClient(holder)) ? undefined : holder
}

function toOp(
  { client, op, node, call }: Observed<'op-invoked'>,
  invoked: number,
  answered: number,
  outcome: LeaseOutcome | undefined,
): HistoryOp {
  const asked = 'leaseId' in call ? `${call.kind} ${call.leaseId}` : call.kind
  return {
    label: `${client} ${op} at ${node}: ${asked} → ${answerText(outcome)}`,
    invoked,
    answered,
    action: { kind: 'call', requester: node, call, outcome },
  }
}

function answerText(outcome: LeaseOutcome | undefined): string {
  if (outcome === undefined) return 'unknown'
  if (!outcome.ok) return outcome.code
  return outcome.leaseId === undefined ? 'ok' : `lease ${outcome.leaseId}`
}
