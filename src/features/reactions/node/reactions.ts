/** Connects the rules of a running node with its events, timers and disk. A node without rules only relays events to machines with rules. */

import {
  type AgeMeter,
  type Clock,
  type CodedError,
  LIMITS,
  type Logger,
  type NodeId,
  type PeerId,
  type UnixMs,
} from '../../../base/index.ts'
import type { MemberView, NodeRecord } from '../../../membership/index.ts'
import type { CoreClient } from '../../../node/control/index.ts'
import {
  type AuditRecorder,
  CancellableScheduler,
  type EventLog,
  type MemberRegistry,
  type Scheduler,
  type StopTimer,
  sleep,
} from '../../../node/index.ts'
import type { Rpc } from '../../../node/peers/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import { RuleActionRunner } from './action-runner.ts'
import { EventClaims } from './claims.ts'
import { deliverMessage, type NotificationMessage } from './deliver.ts'
import { MissingMachines } from './missing-machines.ts'
import { MESSAGE_OUTCOMES, type MessageOutcome, type Notification, Outbox } from './outbox.ts'
import { OutcomeTally } from './outcome-tally.ts'
import { listEventSubscriptions, RuleEventRelay } from './relay.ts'
import { NO_RULES, type NotificationChannel, type RuleSet } from './rule.ts'
import { type RuleEvaluation, RuleEvaluator } from './rule-evaluator.ts'
import { isFaultEventType, type RuleEvent } from './rule-event.ts'
import { RuleStateStore } from './saved-state.ts'

/** Timers do not follow the wall clock, so a long wait is split into short timers. */
const TIMER_MS_MAX = 60_000
/** How long a stopping node waits for queued messages to be sent. The rest are sent after the next start. */
const FLUSH_TIMEOUT_MS = 2000

export interface ReactionEngineInit {
  readonly identity: { readonly peerId: PeerId; readonly nodeId: NodeId }
  readonly clock: Clock
  readonly clockHistory: AgeMeter
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly meta: MetaStore
  readonly events: Pick<EventLog, 'listen' | 'query' | 'record'>
  readonly audit: Pick<AuditRecorder, 'record'>
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly registry: Pick<MemberRegistry, 'isAdmin' | 'nodeIdOf' | 'roleOf'>
  readonly isLaptop: boolean
  readonly members: () => readonly MemberView[]
  readonly refreshRecord: () => void
  /** Records `node:slept` now, if the machine has just woken up. */
  readonly noticeSleep: () => void
  readonly isUnfetched: (taskId: string) => boolean
  readonly controlFor: (who: string) => CoreClient
}

export class ReactionEngine {
  set: RuleSet = NO_RULES
  readonly outbox: Outbox
  readonly actions: RuleActionRunner
  readonly messageTally = new OutcomeTally(MESSAGE_OUTCOMES)
  private readonly init: ReactionEngineInit
  private readonly scheduler: CancellableScheduler
  private readonly judge: RuleEvaluator
  private readonly claims: EventClaims
  private readonly missing: MissingMachines
  private readonly state: RuleStateStore
  private readonly sinceUnixMs: UnixMs
  private readonly stopping = new AbortController()
  private isRunning = false
  private subscriptions = listEventSubscriptions([])
  private stopTimer: StopTimer | undefined

  constructor(init: ReactionEngineInit) {
    this.init = init
    this.sinceUnixMs = init.clock.wall()
    this.scheduler = new CancellableScheduler(init.scheduler)
    const parts = { ...init, scheduler: this.scheduler, self: init.identity.nodeId, deliver: this.deliver }
    this.state = new RuleStateStore({
      ...parts,
      current: () => ({
        judge: this.judge.state,
        letters: this.outbox.pending,
        grants: [...this.claims.grants],
      }),
    })
    this.missing = new MissingMachines({ ...parts, isLaptop: this.isLaptop })
    const saved = this.state.load()
    this.judge = new RuleEvaluator(
      { self: parts.self, isLaptop: this.isLaptop, isAlone: () => this.alive().length === 0 },
      saved?.judge,
    )
    this.claims = new EventClaims(
      {
        ...parts,
        self: init.identity.peerId,
        // Peers whose node record is unknown count as rivals too: they may have rules, and a newly started node has not received the records yet.
        rivals: (except) =>
          this.trusted().flatMap(({ peer, nodeId, record }) =>
            nodeId !== except && (record === undefined || record.rules) ? [peer] : [],
          ),
        mayAnswer: (rival) =>
          init
            .members()
            .some(({ peer, status }) => peer === rival && (status === 'alive' || status === 'suspect')),
        onChanged: () => this.state.saveLater(),
      },
      saved?.grants,
    )
    const { wins } = this.claims
    this.outbox = new Outbox({ ...parts, wins, onOutcome: this.recordMessage }, saved?.letters)
    this.actions = new RuleActionRunner({ ...parts, wins, post: (message) => this.outbox.post(message) })
    const relay = new RuleEventRelay({
      ...parts,
      subscribers: this.subscribers,
      isRunning: () => this.isRunning,
      ownSubscriptions: () => this.subscriptions,
      hear: this.hear,
    })
    init.events.listen((event) => {
      relay.pass(event)
      this.hear(event)
    })
  }

  get mutedUntil(): number | undefined {
    return this.judge.mutedUntil(this.init.clock.wall())
  }

  /** The rules that are muted because they have fired too often. */
  get flooded(): readonly { readonly name: string; readonly untilUnixMs: number }[] {
    return this.set.rules.flatMap((rule) => {
      const untilUnixMs = this.judge.floodedUntil(rule, this.init.clock.wall())
      return untilUnixMs === undefined ? [] : { name: rule.name, untilUnixMs }
    })
  }

  /** The fields to publish in this node's record. Peers use them to decide which events to relay here, and to recognise laptops. */
  get recordFields(): Pick<NodeRecord, 'laptop' | 'rules'> {
    return {
      ...(this.init.isLaptop && { laptop: true }),
      ...(this.set.rules.length > 0 && {
        rules: { hear: this.subscriptions, muted: this.mutedUntil !== undefined },
      }),
    }
  }

  use(set: RuleSet): void {
    this.set = set
    this.subscriptions = listEventSubscriptions(set.rules)
    this.judge.use(set.rules)
    if (!this.isRunning) return
    this.outbox.use(set.channels)
    if (set.rules.length > 0) this.missing.update()
  }

  /** Starts evaluating rules, beginning with the events recorded during startup. Call it once the node can carry out actions. */
  start(): void {
    this.isRunning = true
    // Queued messages stay on disk while an error in `populi.toml` prevents the rules from loading.
    if (this.set === NO_RULES) return
    const during = { kinds: [], node: undefined, sinceUnixMs: this.sinceUnixMs, limit: LIMITS.eventsKept }
    this.outbox.use(this.set.channels)
    if (this.set.rules.length > 0) {
      this.missing.start()
      for (const event of this.init.events.query(during)) this.hear(event)
    }
    this.setTimer()
  }

  /** Mutes this node's rules. @param forMs how long to mute them; 0 unmutes. */
  mute(forMs: number): Promise<void> {
    this.judge.mute(forMs === 0 ? 0 : this.init.clock.wall() + forMs)
    this.init.refreshRecord()
    this.setTimer()
    return this.state.save()
  }

  async stop(): Promise<void> {
    this.isRunning = false
    await Promise.race([this.outbox.idle(), sleep(this.scheduler, FLUSH_TIMEOUT_MS)])
    this.outbox.stop()
    this.stopping.abort()
    this.scheduler.end()
    await this.state.close()
  }

  readonly deliver = (channel: NotificationChannel, message: NotificationMessage): Promise<void> =>
    deliverMessage(channel, message, this.stopping.signal)

  /** Whether rules treat `node` as a laptop. A peer with Wake-on-LAN counts as one, because it also goes offline routinely. */
  readonly isLaptop = (node: string): boolean =>
    node === this.init.identity.nodeId
      ? this.init.isLaptop
      : this.init
          .members()
          .some(
            ({ nodeId, record }) =>
              nodeId === node && (record?.laptop === true || Boolean(record?.wake_cards)),
          )

  /** The other machines that have rules. */
  readonly subscribers = (): readonly MemberView[] => this.trusted().filter(({ record }) => record?.rules)

  /** All peers except those with the `worker` role. A rented machine must not learn the names of other tasks or suppress a notification. */
  private trusted(): readonly MemberView[] {
    return this.init
      .members()
      .filter(({ self, peer }) => !self && this.init.registry.roleOf(peer) !== 'worker')
  }

  private alive(): readonly MemberView[] {
    return this.init.members().filter(({ self, status }) => !self && status === 'alive')
  }

  private readonly hear = (event: RuleEvent): void => {
    if (this.set.rules.length === 0 || !this.isRunning) return
    const { type } = event
    this.init.noticeSleep()
    if (type.startsWith('member:')) this.missing.update()
    if (type === 'node:slept' || type === 'node:started' || (type === 'link:up' && this.alive().length === 0))
      this.claims.cameBack()
    const verdicts = this.judge.hear(event, this.init.clock.wall())
    if (verdicts.length > 0 || isFaultEventType(type)) this.carryOut(verdicts)
  }

  private carryOut(verdicts: readonly RuleEvaluation[]): void {
    for (const verdict of verdicts) this.actions.carryOut(verdict, this.set)
    if (verdicts.some(({ outcome }) => outcome === 'fired' || outcome === 'flood')) void this.state.save()
    else if (verdicts.length > 0 || this.judge.dueUnixMs !== undefined) this.state.saveLater()
    this.setTimer()
  }

  private setTimer(): void {
    const { clock, noticeSleep } = this.init
    const { dueUnixMs } = this.judge
    this.stopTimer?.()
    if (dueUnixMs === undefined) return
    const delayMs = Math.min(Math.max(1, dueUnixMs - clock.wall()), TIMER_MS_MAX)
    this.stopTimer = this.scheduler.after(delayMs, () => {
      noticeSleep()
      this.carryOut(this.judge.tick(clock.wall()))
    })
  }

  private readonly recordMessage = (
    { channel, message }: Notification,
    outcome: MessageOutcome,
    err?: CodedError,
  ): void => {
    const { audit, logger } = this.init
    this.messageTally.add(channel, outcome)
    if (outcome === 'failed') return logger.warn({ why: err?.message }, 'a message was not delivered')
    void this.state.save()
    const change = {
      who: `rule ${message.rule}`,
      action: 'message.send',
      subject: `${channel}: ${message.text}`,
    }
    if (outcome !== 'elsewhere') audit.record(change, outcome === 'sent' ? undefined : 'notify.failed')
  }
}
