/** Handles the control calls of `populi reload` and `populi reactions`. */

import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { CodedError, LIMITS, present, type Role, toCodedError, unixMs } from '../../../base/index.ts'
import {
  choiceKind,
  formatDuration,
  parseValueOrThrow,
  type SettingsContributor,
} from '../../../base/values/index.ts'
import { type FullNodeConfig, readConfigFile, SETTINGS, type TomlFile } from '../../../node/config/index.ts'
import { EMPTY_BODY, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { isOutsideMacDesktop } from '../../../os/index.ts'
import {
  buildMuteAuditEntry,
  type ReactionsRequest,
  type ReactionsView,
  RULE_TABLES,
  type RuleReplayRequest,
  type RuleReplayView,
} from '../spec.ts'
import { NO_DESKTOP_WARNING } from './deliver.ts'
import type { ReactionEngine, ReactionEngineInit } from './reactions.ts'
import { readChannels } from './read-channels.ts'
import { listUnknownReasonWarnings, readRules } from './read-rules.ts'
import { hashValues } from './rule.ts'
import { matchesRuleFilter, replayRuleEvents } from './rule-evaluator.ts'
import { describeRule, describeRuleEvent } from './wording.ts'

const ANSWER_MS_MAX = 3000
const MUTE = peerRequest('reactions.mute', {
  roles: ADMIN,
  input: z.object({ forMs: z.int().min(0).max(LIMITS.ruleSpanMsMax) }),
  output: EMPTY_BODY,
  audit: ({ forMs }) => buildMuteAuditEntry(forMs),
})

type Reloaded = Pick<FullNodeConfig, 'remote' | 'paths' | 'peerOn' | 'memberAddresses'>

interface RuleControlInit extends ReactionEngineInit {
  readonly dataDir: string
  readonly features: readonly SettingsContributor[]
  readonly role: Role
  readonly config: Reloaded
  /** Applies changed network and address settings. */
  readonly networks: { apply(): Promise<void> }
  /** Loads the configuration in the same way as at startup. */
  readonly readConfig: () => Reloaded
}

export class RuleCallHandler {
  private readonly reactions: ReactionEngine
  private readonly init: RuleControlInit
  private readonly atStart: TomlFile
  /** The error that prevented the rules from loading at startup. */
  private loadError: CodedError | undefined

  constructor(init: RuleControlInit, reactions: ReactionEngine) {
    this.init = init
    this.reactions = reactions
    this.atStart = readConfigFile(init.dataDir, init.features)
    try {
      reactions.use(readRules(this.atStart, init.role))
    } catch (thrown) {
      // A mistake in a rule does not keep the node from starting.
      this.loadError = toCodedError(thrown)
      init.logger.error({ err: this.loadError }, 'the node runs without its rules')
    }
    init.rpc.handle(MUTE, ({ forMs }) => reactions.mute(forMs))
  }

  /** @throws CodedError `reaction.invalid`, `config.*`, `notify.*`, `input.invalid` */
  async ask(request: ReactionsRequest): Promise<ReactionsView> {
    if (request.does === 'mute') return this.view(await this.mute(request.forMs))
    if (request.does === 'send') await this.send(request.channel, request.text)
    const notices = request.does === 'reload' ? this.reload() : []
    return this.view([
      ...notices,
      ...this.warnings(),
      ...this.unknownMachines(),
      ...this.reactions.set.rules.flatMap(listUnknownReasonWarnings),
    ])
  }

  replay({ sinceUnixMs }: RuleReplayRequest): RuleReplayView {
    const { events, clock, role, identity, members } = this.init
    const { rules } = readRules(this.read().file, role)
    const past = events.query({
      kinds: [],
      node: undefined,
      sinceUnixMs: unixMs(Math.max(0, sinceUnixMs)),
      limit: Number.MAX_SAFE_INTEGER,
    })
    const others = members().flatMap(({ self, status, nodeId }) =>
      self || status === 'unseen' ? [] : [nodeId],
    )
    const verdicts = replayRuleEvents(
      rules,
      past,
      { self: identity.nodeId, isLaptop: this.reactions.isLaptop, others },
      clock.wall(),
    )
    const matches = verdicts.map(({ rule, news: event, outcome, atUnixMs }) => ({
      atUnixMs,
      rule: rule.name,
      outcome,
      text: describeRuleEvent(event),
    }))
    return { rules: rules.length, events: past.length, matches }
  }

  /** Reasons why notifications may not reach the owner. `populi status` and the overview show them. */
  warnings(): readonly string[] {
    const { identity, clock } = this.init
    const { mutedUntil, outbox, set, subscribers } = this.reactions
    const muted = subscribers().flatMap(({ nodeId, status, record }) =>
      status === 'alive' && record?.rules?.muted ? [`${nodeId} are muted`] : [],
    )
    if (mutedUntil !== undefined && set.rules.length > 0)
      muted.unshift(`${identity.nodeId} are muted for another ${formatDuration(mutedUntil - clock.wall())}`)
    return [
      ...(this.loadError === undefined
        ? []
        : [`no rule is in force, because of ${this.loadError.message}; ${this.loadError.hint}`]),
      ...set.channels.flatMap(({ name, type }) =>
        type === 'desktop' && isOutsideMacDesktop()
          ? `the channel ${name} is unreliable: ${NO_DESKTOP_WARNING}`
          : [],
      ),
      ...muted.map((which) => `the rules of ${which}; to end this, run \`populi reactions unmute\``),
      ...this.reactions.flooded.map(
        ({ name, untilUnixMs }) =>
          `the rule ${name} has fired too often, and is muted for another ${formatDuration(untilUnixMs - clock.wall())}; to end this, run \`populi reactions unmute\``,
      ),
      ...outbox.problems.map(({ message, hint }) => `${message}; ${hint}`),
    ]
  }

  view(warnings: readonly string[] = []): ReactionsView {
    const { set, actions, outbox, messageTally, mutedUntil, subscribers } = this.reactions
    return {
      path: this.atStart.path,
      rules: set.rules.map((rule) => ({
        name: rule.name,
        ...describeRule(rule),
        counts: actions.tally.of(rule.name),
      })),
      channels: set.channels.map(({ name, type }) => ({
        name,
        type,
        waiting: outbox.waitingFor(name).length,
        counts: messageTally.of(name),
      })),
      others: subscribers().map(({ nodeId }) => nodeId),
      paths: Object.keys(this.init.config.paths),
      mutedUntilUnixMs: mutedUntil,
      warnings,
    }
  }

  /** Reads and validates the whole config file, so that an invalid setting is reported immediately instead of at the next start. */
  private read(): { readonly file: TomlFile; readonly settings: RuleControlInit['config'] } {
    try {
      return { file: readConfigFile(this.init.dataDir, this.init.features), settings: this.init.readConfig() }
    } catch (thrown) {
      const { code, message } = toCodedError(thrown)
      if (code !== 'config.invalid') throw thrown
      throw CodedError.fromShape({ code, message, hint: new CodedError('reaction.invalid').hint })
    }
  }

  /** @returns notices about changed settings that a reload cannot apply. */
  private reload(): readonly string[] {
    const { role, config, refreshRecord } = this.init
    const { file, settings } = this.read()
    this.reactions.use(readRules(file, role))
    this.loadError = undefined
    const { paths, peerOn, memberAddresses } = settings
    Object.assign(config, { paths, peerOn, memberAddresses })
    void this.init.networks.apply()
    refreshRecord()
    const before = this.atStart.values
    const lend = settings.remote.lends === config.remote.lends ? [SETTINGS.lend.key] : []
    const inForce = [
      ...RULE_TABLES,
      SETTINGS.paths.key,
      SETTINGS.peerOn.key,
      SETTINGS.memberAddresses.key,
      ...lend,
    ]
    return [...new Set([...before.keys(), ...file.values.keys()])]
      .filter((key) => !inForce.includes(key) && !isDeepStrictEqual(before.get(key), file.values.get(key)))
      .map(
        (key) =>
          `${key} has changed since the node started; if you edited it by hand, it counts from the next ${key.startsWith('models.') ? '`populi models on` or `populi models share on`' : 'start'}`,
      )
  }

  /**
   * Mutes all machines, because another machine with the same rule would otherwise notify instead.
   * @returns notices about the machines that were not reached.
   */
  private async mute(forMs: number): Promise<readonly string[]> {
    await this.reactions.mute(forMs)
    const asked = this.reactions.subscribers().map(({ peer, nodeId }) =>
      this.init.rpc.request(peer, MUTE, { forMs }, ANSWER_MS_MAX).then(
        () => [],
        (thrown: unknown) => [
          `the rules of ${nodeId} stay as they were (${toCodedError(thrown).code}); run this command there`,
        ],
      ),
    )
    return (await Promise.all(asked)).flat()
  }

  private async send(typed: string, given: string | undefined): Promise<void> {
    const { identity, clock } = this.init
    const { file } = this.read()
    const channels = readChannels(file)
    const names = channels.map(({ name }) => name)
    const accepts = `the name of a [[notify]] table, and ${file.path} has ${names.join(', ') || 'none'}`
    const name = parseValueOrThrow({ ...choiceKind(names), accepts }, 'channel', typed)
    const text = given ?? `This is a test message from ${identity.nodeId}.`
    const message = { id: hashValues(identity.nodeId, clock.wall()), text, rule: undefined, event: undefined }
    await this.reactions.deliver(present(channels[names.indexOf(name)], 'the chosen channel'), message)
  }

  /** Warns about rules that name an unknown machine. Not an error, because the machine may join later. */
  private unknownMachines(): readonly string[] {
    const members = this.init.members()
    return this.reactions.set.rules.flatMap(({ name, nodes, acts }) =>
      [...nodes, ...acts.flatMap((act) => (act.type === 'run' ? [] : (act.node ?? [])))]
        .filter((node) => !members.some(({ nodeId }) => matchesRuleFilter([node], nodeId)))
        .map(
          (node) =>
            `the rule ${name} names ${node}, but the mesh has no such machine; \`populi nodes\` lists them`,
        ),
    )
  }
}
