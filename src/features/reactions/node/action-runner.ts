/** Runs the actions of fired rules: notifications, speech, commands and admin orders. Counts them and records them in the audit log. */

import {
  CAUSED_BY_VARIABLE,
  type CodedError,
  invalidInput,
  LIMITS,
  type Logger,
  limitExceeded,
  toCodedError,
} from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { CoreClient } from '../../../node/control/index.ts'
import type { AuditRecorder } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import type { EventDedupeClaim } from './claims.ts'
import { buildEventEnv, type NotificationMessage } from './deliver.ts'
import type { Notification } from './outbox.ts'
import { OutcomeTally } from './outcome-tally.ts'
import { redactRuleEvent } from './relay.ts'
import { type Argv, hashValues, type NotificationChannel, type RuleAction, type RuleSet } from './rule.ts'
import { RULE_OUTCOMES, type RuleEvaluation } from './rule-evaluator.ts'
import {
  buildEventDedupKey,
  formatRuleOrderReason,
  isFaultEventType,
  listCausingRules,
} from './rule-event.ts'
import { describeRuleEvent } from './wording.ts'

interface RuleActionRunnerInit {
  readonly self: string
  readonly logger: Logger
  readonly audit: Pick<AuditRecorder, 'record'>
  /** Returns a client for the node's control calls, which the audit log attributes to `who`. */
  readonly controlFor: (who: string) => Pick<CoreClient, 'submit' | 'order' | 'orders'>
  readonly post: (message: Notification) => Promise<void>
  readonly deliver: (channel: NotificationChannel, message: NotificationMessage) => Promise<void>
  readonly wins: (claim: EventDedupeClaim) => Promise<boolean>
}

export class RuleActionRunner {
  /** Outcomes per rule. `failed` counts the `speak`, `run`, `drain` and `quarantine` actions that failed. */
  readonly tally = new OutcomeTally([...RULE_OUTCOMES, 'failed'])
  private readonly init: RuleActionRunnerInit
  /** Actions run one at a time, in the order of the rules' priorities. */
  private readonly acts = new SerialQueue()
  private readonly speech = new SerialQueue()
  private unspoken = 0

  constructor(init: RuleActionRunnerInit) {
    this.init = init
  }

  carryOut(verdict: RuleEvaluation, set: RuleSet): void {
    const { rule, news: event, outcome } = verdict
    this.tally.add(rule.name, outcome)
    const who = `rule ${rule.name}`
    if (outcome === 'watched')
      this.init.audit.record({
        who,
        action: 'rule.watch',
        subject: describeRuleEvent(event),
        isFrequent: true,
      })
    else if (outcome === 'flood') this.reportFlood(verdict, set)
    else if (outcome === 'fired') this.fire(verdict, set)
  }

  private fire(verdict: RuleEvaluation, { channels }: RuleSet): void {
    const { rule, news: event } = verdict
    const { key, isUnique } = buildEventDedupKey(event)
    const id = hashValues(rule.id, key, isUnique ? 0 : event.atUnixMs)
    const message = { id, text: describeRuleEvent(event), rule: rule.name, event: redactRuleEvent(event) }
    // The claim key includes the rule's `lasts` duration, so that a second rule can send a later reminder about the same fault.
    const claim = {
      key: hashValues(key, rule.lastsMs),
      isUnique,
      silent: event.detail['silentSubmitter']?.toString(),
    }
    const waitedMs = isFaultEventType(event.type) ? rule.lastsMs : 0
    const posted = this.post(
      channels.filter(({ name }) => rule.notify.includes(name)),
      { message, atUnixMs: event.atUnixMs + waitedMs, claim },
    )
    if (rule.speak !== undefined) this.speak(rule.speak, message, posted)
    for (const act of rule.acts)
      void this.acts
        .run(async () => {
          if (await this.init.wins({ ...claim, key: hashValues(claim.key, act) }))
            await this.act(act, verdict, message)
        })
        .catch((thrown: unknown) => void this.failure(rule.name, thrown))
  }

  /** Queues a message on each channel. Machines deduplicate by destination, not channel name, except for desktops, which are per machine. */
  private async post(
    channels: readonly NotificationChannel[],
    message: Omit<Notification, 'channel'> & { claim: EventDedupeClaim },
  ): Promise<void> {
    await Promise.all(
      channels.map(({ name: channel, ...to }) => {
        const claim = { ...message.claim, key: hashValues(message.claim.key, { ...to, token: undefined }) }
        return this.init.post({ ...message, channel, claim: to.type === 'desktop' ? undefined : claim })
      }),
    )
  }

  /** Reports that a rule was muted for firing too often, so that silence is not misread. Uses the rule's channels, or else those of other rules. */
  private reportFlood({ rule, atUnixMs }: RuleEvaluation, { rules, channels }: RuleSet): void {
    const { self, audit } = this.init
    const span = formatDuration(LIMITS.ruleFloodMuteMs)
    const text = `The rule ${rule.name} of ${self} is muted for ${span}, because it has fired more than ${LIMITS.ruleFiringsPerMinuteMax} times in a minute. To end this, run: populi reactions unmute`
    audit.record({ who: `rule ${rule.name}`, action: 'rules.mute', subject: span })
    const notifying = rule.notify.length > 0 ? [rule] : rules.filter(({ watch }) => !watch)
    const used = channels.filter(({ name }) => notifying.some(({ notify }) => notify.includes(name)))
    const message = { id: hashValues(self, rule.id, atUnixMs), text, rule: rule.name, event: undefined }
    void this.post(used, { message, atUnixMs, claim: { key: `flood ${rule.id}`, isUnique: false } })
  }

  /** Speaks the message after its text has been posted. Speech is not retried. */
  private speak(command: Argv, message: NotificationMessage & { rule: string }, posted: Promise<void>): void {
    const { audit, deliver } = this.init
    const change = { who: `rule ${message.rule}`, action: 'message.speak', subject: message.text }
    const failed = (thrown: unknown): void => audit.record(change, this.failure(message.rule, thrown).code)
    const max = LIMITS.noticesWaitingMax
    if (this.unspoken >= max) return failed(limitExceeded('the number of texts to speak', max + 1, max))
    this.unspoken += 1
    void this.speech
      .run(async () => {
        await posted
        await deliver({ name: 'speak', type: 'command', command }, message)
      })
      .then(() => audit.record(change), failed)
      .finally(() => {
        this.unspoken -= 1
      })
  }

  private async act(
    act: RuleAction,
    { rule, news: event }: RuleEvaluation,
    message: NotificationMessage,
  ): Promise<void> {
    const control = this.init.controlFor(`rule ${rule.name}`)
    const causes = [...listCausingRules(event), rule.name]
    if (act.type === 'run') {
      const env = { ...buildEventEnv(message), [CAUSED_BY_VARIABLE]: causes.join(' ') }
      await control.submit({
        name: rule.name,
        argv: act.command,
        env,
        on: this.init.self,
        cwd: undefined,
        timeoutMs: undefined,
      })
      return
    }
    const node = act.node ?? event.node
    if (node === undefined || event.isHearsay === true)
      throw invalidInput(
        `event for ${act.type}`,
        event.type,
        'an event about a machine, from that machine or from an admin',
      )
    const field = act.type === 'drain' ? 'maintenance' : 'quarantine'
    // Keep an existing order, because a new order would overwrite the reason and deadline that a person has set.
    const isInForce = (await control.orders()).some(
      (order) => order.node === node && order.field === field && order.on && order.untilUnixMs === undefined,
    )
    if (isInForce) return
    const reason = formatRuleOrderReason(causes).slice(0, LIMITS.orderReasonCharsMax)
    await control.order({ node, field, on: true, reason, until: undefined, drainMs: undefined })
  }

  private failure(rule: string, thrown: unknown): CodedError {
    const err = toCodedError(thrown)
    this.tally.add(rule, 'failed')
    this.init.logger.warn({ rule, why: err.message }, 'a rule could not act')
    return err
  }
}
