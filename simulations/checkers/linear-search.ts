/**
 * Searches for an order of operations that respects real time and that the model accepts. This is the search of Wing
 * and Gong (JPDC 1993) with the memory of Lowe ("Testing for linearizability", 2017) as in Porcupine: visited pairs
 * (set of linearized operations, state) are remembered, because what can follow depends on nothing else.
 *
 * Two reductions keep the search nearly linear for leases, without losing an answer:
 * - An operation that is possible now and changes nothing is taken at once. That excludes no other order. It could not
 *   change something later either, because the flags of a lease only rise.
 * - Of several operations of unknown outcome that lead to the same state, only one is tried. All of them extend from
 *   now to the end of time, so they are interchangeable.
 *
 * An operation of unknown outcome may take effect at any time after it was invoked, or never. So its window has no end,
 * and an order is complete without it.
 *
 * The search returns all possible ends and not only the first. A long history is judged in pieces, cut where no
 * operation is under way, and the next piece begins in one of the states in which this one may have ended.
 */
import { present } from '../../src/base/index.ts'
import type { Action, KeyState, NextGrant } from './lease-model.ts'
import { applyAction, stateKey } from './lease-model.ts'

export interface HistoryOp {
  /** Description for people: the client, its request and the answer. */
  readonly label: string
  /** Position of the invocation in the order of all observations; unique. */
  readonly invoked: number
  /** Position of the answer; infinite for an unknown outcome. */
  readonly answered: number
  readonly action: Action
}

/** A state in which a piece begins or ends, with the operations of unknown outcome that were used to reach it. */
export interface Frontier {
  readonly state: KeyState
  readonly used: ReadonlySet<HistoryOp>
}

interface Piece {
  /** In the order of `invoked`. Operations of unknown outcome may be older than the piece. */
  readonly ops: readonly HistoryOp[]
  /** All grants of the key, in the order of their ids. */
  readonly grants: readonly NextGrant[]
  readonly starts: readonly Frontier[]
  readonly statesMax: number
}

export type SearchResult =
  | { readonly verdict: 'linearizable'; readonly ends: readonly Frontier[] }
  /**
   * `blocked` is the first answer that no order gets past, and `explained` the number of operations in the best order.
   */
  | { readonly verdict: 'violation'; readonly blocked: HistoryOp | undefined; readonly explained: number }
  | { readonly verdict: 'undecided' }

interface Node {
  /** The linearized operations, as bits. */
  readonly done: Uint32Array
  /** Number of linearized operations whose outcome is known. */
  known: number
  readonly state: KeyState
}

export function searchOrders(piece: Piece): SearchResult {
  return new Search(piece).run()
}

class Search {
  private readonly piece: Piece
  /** Operations of known outcome come first, so that a long list of others is not searched at each step. */
  private readonly ops: readonly HistoryOp[]
  private readonly knownCount: number
  private readonly tried = new Set<string>()
  private readonly waiting: Node[] = []
  private readonly ends = new Map<string, Frontier>()
  private best = -1
  private blocked: HistoryOp | undefined

  constructor(piece: Piece) {
    this.piece = piece
    const known = piece.ops.filter(isKnown)
    this.knownCount = known.length
    this.ops = [...known, ...piece.ops.filter((op) => !isKnown(op))]
  }

  run(): SearchResult {
    const words = Math.ceil(this.ops.length / 32) || 1
    for (const { state, used } of this.piece.starts) {
      const done = new Uint32Array(words)
      this.ops.forEach((op, at) => {
        if (used.has(op)) mark(done, at)
      })
      this.push({ done, known: 0, state })
    }
    for (let node = this.waiting.pop(); node !== undefined; node = this.waiting.pop()) {
      if (this.tried.size > this.piece.statesMax) return { verdict: 'undecided' }
      this.expand(node)
    }
    if (this.ends.size > 0) return { verdict: 'linearizable', ends: [...this.ends.values()] }
    return { verdict: 'violation', blocked: this.blocked, explained: Math.max(0, this.best) }
  }

  private push(node: Node): void {
    const key = keyOf(node)
    if (this.tried.has(key)) return
    this.tried.add(key)
    this.waiting.push(node)
  }

  private expand(node: Node): void {
    const { state } = node
    const next = this.nextGrant(state)
    this.takeIdle(node, next)
    if (node.known === this.knownCount) this.end(node)
    const candidates = this.candidates(node.done)
    this.recordProgress(node, candidates)
    const untold = new Set<string>()
    for (const at of candidates) {
      const after = applyAction(state, this.opAt(at).action, next)
      if (after === undefined || after === state) continue
      const known = at < this.knownCount
      if (!known) {
        const key = stateKey(after)
        if (untold.has(key)) continue
        untold.add(key)
      }
      const done = node.done.slice()
      mark(done, at)
      this.push({ done, known: node.known + (known ? 1 : 0), state: after })
    }
  }

  /** Takes every known operation that is possible now and changes nothing. Taking one may make others possible. */
  private takeIdle(node: Node, next: NextGrant | undefined): void {
    for (let taken = true; taken;) {
      taken = false
      for (const at of this.candidates(node.done)) {
        if (at >= this.knownCount || applyAction(node.state, this.opAt(at).action, next) !== node.state)
          continue
        mark(node.done, at)
        node.known++
        taken = true
      }
    }
  }

  /** The operations that could come next: not done yet, and invoked before every answer that is still to come. */
  private candidates(done: Uint32Array): number[] {
    const found: number[] = []
    let firstAnswer = Number.POSITIVE_INFINITY
    for (let at = firstMissing(done); at < this.knownCount; at++) {
      const op = this.opAt(at)
      if (op.invoked > firstAnswer) break
      if (has(done, at)) continue
      found.push(at)
      firstAnswer = Math.min(firstAnswer, op.answered)
    }
    for (let at = this.knownCount; at < this.ops.length; at++) {
      if (this.opAt(at).invoked > firstAnswer) break
      if (!has(done, at)) found.push(at)
    }
    return found
  }

  private end(node: Node): void {
    const used = new Set(this.ops.filter((op, at) => !isKnown(op) && has(node.done, at)))
    this.ends.set(keyOf(node), { state: node.state, used })
  }

  private recordProgress({ known }: Node, candidates: readonly number[]): void {
    if (known <= this.best || known === this.knownCount) return
    this.best = known
    this.blocked = candidates
      .map((at) => this.opAt(at))
      .reduce((first, op) => (op.answered < first.answered ? op : first))
  }

  private nextGrant({ lastId }: KeyState): NextGrant | undefined {
    const { grants } = this.piece
    let [low, high] = [0, grants.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((grants[middle]?.leaseId ?? 0) <= lastId) low = middle + 1
      else high = middle
    }
    return grants[low]
  }

  private opAt(at: number): HistoryOp {
    return present(this.ops[at], 'operation of the piece')
  }
}

/** Equal texts mean that the same orders can follow. */
function keyOf({ done, state }: Node): string {
  return `${setKey(done)}|${stateKey(state)}`
}

const isKnown = (op: HistoryOp): boolean => op.answered !== Number.POSITIVE_INFINITY

function mark(set: Uint32Array, at: number): void {
  set[at >>> 5] = (set[at >>> 5] ?? 0) | (1 << (at & 31))
}

function has(set: Uint32Array, at: number): boolean {
  return (((set[at >>> 5] ?? 0) >>> (at & 31)) & 1) === 1
}

function firstMissing(set: Uint32Array): number {
  const word = set.findIndex((bits) => bits !== 0xffff_ffff)
  if (word < 0) return set.length * 32
  const bits = ~(set[word] ?? 0) >>> 0
  return word * 32 + 31 - Math.clz32(bits & -bits)
}

/** Equal texts mean equal sets. Full words at the front are counted, and empty ones at the end are left out. */
function setKey(set: Uint32Array): string {
  const first = set.findIndex((bits) => bits !== 0xffff_ffff)
  const last = set.findLastIndex((bits) => bits !== 0)
  return `${first}:${first < 0 ? '' : set.subarray(first, last + 1).join(',')}`
}
