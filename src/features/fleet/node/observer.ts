/** The admin that disconnects a machine for an absence test and watches the mesh meanwhile. It persists each machine's newest absence. */

import {
  CodedError,
  encode,
  LIMITS,
  type Logger,
  limitExceeded,
  type NodeId,
  type PeerId,
  toCodedError,
} from '../../../base/index.ts'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import { loadSavedItems, type MetaStore } from '../../../store/index.ts'
import type { AbsenceView } from '../spec.ts'
import { BEGIN_ABSENCE, GET_ABSENCE_VERDICT, OBSERVE_ABSENCE } from './absence-questions.ts'
import { newestRuns } from './due-count.ts'
import { type Machine, REQUEST_TIMEOUT_MS } from './fleet-context.ts'
import { AbsenceObservation, type ObservationInit } from './observation.ts'
import { judgeAbsence, observedAbsenceSchema } from './verdict.ts'

const KEY = 'observed-absences'
const POLL_MS = 1000

export interface ObserverInit extends ObservationInit {
  readonly meta: MetaStore
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export class AbsenceObserver {
  private readonly init: ObserverInit
  /** The latest absence test of each observed machine, oldest first. */
  private readonly all = new Map<PeerId, AbsenceObservation>()
  private readonly timers = new Map<PeerId, StopTimer>()
  private isStopped = false

  constructor(init: ObserverInit) {
    this.init = init
    for (const watch of loadSavedItems(init.meta, KEY, observedAbsenceSchema, 'absence', init.logger))
      this.all.set(watch.peer, new AbsenceObservation(init, watch, 'saved'))
    init.node.rpc.handle(OBSERVE_ABSENCE, ({ forMs, ...machine }) => this.begin(machine, forMs))
    init.node.rpc.handle(GET_ABSENCE_VERDICT, ({ peer }) => {
      const found = this.all.get(peer)
      return found && judgeAbsence(found.watch)
    })
  }

  /** The name of a machine whose absence test this node is still observing, if any. */
  get watched(): NodeId | undefined {
    return [...this.all.values()].find(({ watch }) => watch.phase !== 'over')?.watch.node
  }

  start(): void {
    for (const observation of this.all.values()) this.pollSoon(observation)
  }

  stop(): void {
    this.isStopped = true
    for (const stop of this.timers.values()) stop()
  }

  private async begin({ peer, nodeId }: Machine, forMs: number): Promise<AbsenceView> {
    const { node, self, clock } = this.init
    if ((this.all.get(peer)?.watch.phase ?? 'over') !== 'over')
      throw new CodedError('absence.under_way', { node: nodeId })
    if (!this.all.has(peer)) this.evictOldest()
    const fromUnixMs = clock.wall()
    await node.rpc.request(peer, BEGIN_ABSENCE, { forMs }, REQUEST_TIMEOUT_MS).catch((thrown: unknown) => {
      // The machine may have disconnected without answering. If it is still connected, the first poll detects that.
      const { code } = toCodedError(thrown)
      if (code !== 'operation.timeout' && code !== 'net.disconnected') throw thrown
    })
    const observation = new AbsenceObservation(
      this.init,
      {
        peer,
        node: nodeId,
        observer: self.nodeId,
        fromUnixMs,
        forMs,
        phase: 'away',
        awayMs: 0,
        unwatchedMs: 0,
        dueTimes: { all: 0, ran: 0 },
        leases: { asked: 0, granted: 0 },
        counted: newestRuns([...node.authority.machine.schedules()]),
        troubles: [],
      },
      'new',
    )
    this.all.delete(peer)
    this.all.set(peer, observation)
    this.pollSoon(observation)
    await this.save()
    return judgeAbsence(observation.watch)
  }

  private evictOldest(): void {
    const max = LIMITS.absencesKeptMax
    if (this.all.size < max) return
    const oldest = [...this.all.values()].find(({ watch }) => watch.phase === 'over')
    if (oldest === undefined) throw limitExceeded('the number of absent machines', max + 1, max)
    this.all.delete(oldest.watch.peer)
  }

  private pollSoon(observation: AbsenceObservation): void {
    const { peer, phase } = observation.watch
    if (phase === 'over' || this.isStopped) this.timers.delete(peer)
    else
      this.timers.set(
        peer,
        this.init.scheduler.after(POLL_MS, () => void this.poll(observation)),
      )
  }

  private async poll(observation: AbsenceObservation): Promise<void> {
    try {
      if ((await observation.poll()) && !this.isStopped) await this.save()
    } catch (err) {
      this.init.logger.warn({ err }, 'polling an absence failed, and is tried again')
    }
    this.pollSoon(observation)
  }

  private save(): Promise<void> {
    return this.init.meta.put(KEY, encode(Array.from(this.all.values(), ({ watch }) => watch)))
  }
}
