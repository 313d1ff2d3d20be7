/** Two members connect whenever one of them can dial the other, whatever each has last heard of the other. */
import type { Observation, Observed } from '../observation.ts'
import type { Checker, Sink } from './checker.ts'

/** The longest pause between two dials, and time for the handshake. A half-open connection has to time out first. */
const WITHIN_MS = { apart: 6000, 'half-open': 25_000 } as const

export class Reconnects implements Checker {
  readonly name = 'reconnects'
  private readonly sink: Sink
  /** The pairs that could connect and have not. */
  private readonly waiting = new Map<string, Observed<'link-state'> & { readonly withinMs: number }>()

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    for (const [pair, { node, peer, state, atMs, withinMs }] of this.waiting) {
      if (observation.atMs <= atMs + withinMs) continue
      this.waiting.delete(pair)
      const message = `the link to ${peer} is still ${state} after ${withinMs} ms, although this node can dial it`
      this.sink.violation({ checker: this.name, message, node, atMs: observation.atMs })
    }
    if (observation.type === 'disturbed') return this.restart(observation)
    if (observation.type !== 'link-state') return
    const { node, peer, state } = observation
    const pair = `${node} ${peer}`
    if (state === 'connected' || state === 'impossible') this.waiting.delete(pair)
    else this.waiting.set(pair, { ...observation, withinMs: WITHIN_MS[state] })
  }

  /** Link states are polled, so a connection that a fault breaks at once is never seen. The next dial needs its full time. */
  private restart({ node, atMs }: Observed<'disturbed'>): void {
    for (const [pair, link] of this.waiting)
      if (link.node === node || link.peer === node) this.waiting.set(pair, { ...link, atMs })
  }

  finish(): void {
    // All violations were reported when they happened.
  }
}
