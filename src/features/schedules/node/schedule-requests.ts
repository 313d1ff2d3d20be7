/** Carries out `populi schedule` and `populi schedules`: changes go to the leader, and answers come from this node's copy of the state. */

import type {
  ClientCommand,
  Schedule,
  ScheduleVersion,
  SignedScheduleDefinition,
} from '../../../authority/index.ts'
import { CodedError, isEndless, isErrorWithCode, type UnixMs } from '../../../base/index.ts'
import { findClosestWord, findMatchingName, parseValueOrThrow } from '../../../base/values/index.ts'
import { buildPlacementPolicy } from '../../../node/index.ts'
import { SCHEDULE_NAME_KIND, type ScheduleInput, type ScheduleRequest, type SchedulesView } from '../spec.ts'
import {
  CRON_PATTERN_KIND,
  STRICT_CRON_PATTERN_KIND,
  STRICT_TIME_ZONE_KIND,
  TIME_ZONE_KIND,
} from '../timetable.ts'
import { syncAnchor } from './anchors.ts'
import { carryOverDueTimes } from './due-times.ts'
import type { PinnedScheduleRunner } from './own-schedules.ts'
import {
  explainRunPlacement,
  findAuthorGoneError,
  findLeaderClockError,
  findUnreachableAnchor,
} from './run-placement.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { checkScheduleSecretsExist, warnOfMissingSecret } from './schedule-secrets.ts'
import {
  hasSameSettings,
  parseScheduleSettings,
  parseSignedSchedule,
  type ScheduleSettings,
  signScheduleSettings,
} from './schedule-text.ts'
import { buildScheduleView, planScheduleChange, withNextDueTimes } from './schedule-views.ts'

/** The timeouts are longer than an election, and short enough for an interactive command. */
const READ_TIMEOUT_MS = 2000
const CHANGE_TIMEOUT_MS = 4000

type Change = Exclude<ScheduleRequest, { does: 'list' | 'plan' }>
type Draft = Extract<ScheduleRequest, { does: 'add' | 'plan' }>

export class ScheduleRequestHandler {
  private readonly context: ScheduleContext
  private noLeaderSince: UnixMs | undefined
  /** Whether the last `catchUp` reached no leader. */
  private isLeaderless = false

  private readonly own: Pick<PinnedScheduleRunner, 'withOwnRuns'>

  constructor(context: ScheduleContext, own: ScheduleRequestHandler['own']) {
    this.own = own
    this.context = context
    this.noLeaderSince = context.clock.wall()
  }

  /** Called when the leader may have changed. */
  observe(): void {
    const { node, clock } = this.context
    this.noLeaderSince =
      node.authority.leader === undefined ? (this.noLeaderSince ?? clock.wall()) : undefined
  }

  async ask(request: ScheduleRequest): Promise<SchedulesView> {
    const { client, authority } = this.context.node
    const isCurrent = await this.catchUp()
    if (request.does === 'list') return this.view([...authority.machine.schedules()], isCurrent)
    if (request.does === 'cancel' && !isCurrent && this.cancelHere(this.find(request.name)))
      return this.view([this.find(request.name)], false)
    if (request.does !== 'show' && !isCurrent) throw new CodedError('authority.no_leader')
    if ('settings' in request) await checkScheduleSecretsExist(this.context, request.settings)
    if (request.does === 'plan') return this.plan(request)
    const command = this.commandOf(request)
    if (command === undefined) return this.viewAfter(request, isCurrent)
    // Refuse the change if the leader's clock is wrong: due times count from the leader's timestamp, so a fast clock would skip runs.
    const wrong = findLeaderClockError(this.context)
    if (wrong !== undefined && (command.type === 'schedule.put' || command.type === 'schedule.pause'))
      throw wrong
    const before = this.named(request.name)
    await client.execute(
      command.type === 'schedule.put' ? this.withDue(before, command) : command,
      CHANGE_TIMEOUT_MS,
    )
    const unheardBy = before && request.does !== 'run' ? await this.tellAnchor(before) : undefined
    const unheard = unheardBy === undefined ? {} : { unheardBy }
    if (request.does === 'remove') return { ...this.view([], true), ...unheard }
    if (!(await this.catchUp())) throw new CodedError('authority.no_leader')
    return { ...(await this.viewAfter(request, true)), ...unheard }
  }

  private async viewAfter({ does, name }: Change, isCurrent: boolean): Promise<SchedulesView> {
    const row = this.find(name)
    const view = this.view([row], isCurrent)
    if (does === 'adopt') return { ...view, ...(await warnOfMissingSecret(this.context, row)) }
    return does === 'add'
      ? { ...view, schedules: view.schedules.map((one) => withNextDueTimes(one, row)) }
      : view
  }

  /** Carries pending due times over to the new version, so that a run that waits for its machine is not silently dropped. */
  private withDue(
    row: Schedule | undefined,
    put: Extract<ClientCommand, { type: 'schedule.put' }>,
  ): ClientCommand {
    const { node } = this.context
    if (row === undefined) return put
    const now = node.wallClocks.nowAt(node.authority.leader)
    return {
      ...put,
      ...carryOverDueTimes(
        row,
        parseSignedSchedule(row.versions[0].text),
        parseScheduleSettings(put.signed),
        now,
      ),
    }
  }

  /**
   * Takes a change to the machine that runs the schedule on its own, which the leader may not reach.
   * @returns its name, unless it has confirmed the change.
   */
  private async tellAnchor(row: Schedule): Promise<string | undefined> {
    const { context } = this
    const { name, anchor } = row
    if (anchor === undefined || !context.registry.isAdmitted(anchor)) return undefined
    const tell = async (): Promise<boolean> =>
      findUnreachableAnchor(context, row) === undefined &&
      (await this.catchUp()) &&
      (await syncAnchor(context, name, anchor)) !== undefined
    // The machine refuses if the leader has just shown it a later state.
    return (await tell()) || (await tell()) ? undefined : context.registry.nameOf(anchor)
  }

  /** Cancels the unfinished run without a leader, if the schedule is pinned to this machine and runs here. @returns whether it was cancelled. */
  private cancelHere({ open, anchor }: Schedule): boolean {
    const { self, node } = this.context
    const submission = open?.place?.peer === self ? node.submitter.get(open.place.taskId) : undefined
    if (anchor !== self || submission === undefined) return false
    submission.cancel()
    return true
  }

  /** Waits until the local replica has every change acknowledged before this call. @returns false if there is no leader. */
  async catchUp(): Promise<boolean> {
    const { client, authority } = this.context.node
    try {
      await authority.applied(await client.readIndex(READ_TIMEOUT_MS), READ_TIMEOUT_MS)
      this.isLeaderless = false
    } catch (thrown) {
      if (!isErrorWithCode(thrown, 'authority.no_leader')) throw thrown
      this.isLeaderless = true
    }
    return !this.isLeaderless
  }

  /** @throws CodedError `schedule.unknown` */
  find(name: string): Schedule {
    const row = this.named(name)
    if (row !== undefined) return this.newest(row)
    const meant = findClosestWord(name, this.names())
    throw new CodedError('schedule.unknown', { name, ...(meant !== undefined && { meant }) })
  }

  /** The most current view of `row`. While there is no leader, it includes this machine's local runs, which are not in the Raft log yet. */
  private newest(row: Schedule): Schedule {
    return this.isLeaderless ? this.own.withOwnRuns(row) : row
  }

  private named(typed: string): Schedule | undefined {
    return this.context.node.authority.machine.schedule(findMatchingName(typed, this.names()) ?? typed)
  }

  private names(): readonly string[] {
    return Array.from(this.context.node.authority.machine.schedules(), ({ name }) => name)
  }

  private view(rows: readonly Schedule[], isCurrent: boolean): SchedulesView {
    return {
      schedules: rows
        .toSorted((a, b) => (a.name < b.name ? -1 : 1))
        .map((row) => buildScheduleView(this.context, this.newest(row))),
      noLeaderSinceUnixMs: isCurrent ? undefined : (this.noLeaderSince ?? this.context.clock.wall()),
    }
  }

  /** Reads the local replica without asking the leader. */
  known(): SchedulesView['schedules'] {
    return this.view([...this.context.node.authority.machine.schedules()], true).schedules
  }

  /** @returns `undefined` if there is nothing to change. */
  private commandOf(request: Change): ClientCommand | undefined {
    if (request.does === 'add') return this.add(request)
    const { name, versions } = this.find(request.name)
    const [present] = versions
    switch (request.does) {
      case 'show':
        return undefined
      case 'remove':
        return { type: 'schedule.remove', name }
      case 'cancel':
        return { type: 'schedule.cancel', name }
      case 'pause':
      case 'resume':
        return { type: 'schedule.pause', name, on: request.does === 'pause' }
      case 'run':
        return {
          type: 'schedule.run',
          name,
          version: present.number,
          signed: this.adopt(name, present, request.env),
        }
      case 'adopt':
        if (present.text.author === this.context.self) return undefined
        return {
          type: 'schedule.put',
          name,
          replaces: present.number,
          signed: this.adopt(name, present, {}, request.seen === present.number),
        }
      case 'rollback': {
        const wanted = versions.find(({ number }) => number === (request.version ?? present.number - 1))
        const what = request.version === undefined ? 'earlier version' : `version ${request.version}`
        if (wanted === undefined) throw new CodedError('schedule.lacks', { name, what })
        return { type: 'schedule.put', name, replaces: present.number, signed: this.adopt(name, wanted, {}) }
      }
    }
  }

  private checked(request: Draft): { row: Schedule | undefined; name: string; settings: ScheduleInput } {
    const { settings } = request
    const row = this.named(request.name)
    const name = row?.name ?? parseValueOrThrow(SCHEDULE_NAME_KIND, 'name of a schedule', request.name)
    const before = row && parseSignedSchedule(row.versions[0].text)
    const stored = before instanceof CodedError ? undefined : before?.settings
    const [cron, zone] = [
      parseValueOrThrow(CRON_PATTERN_KIND, '--cron', settings.cron),
      parseValueOrThrow(TIME_ZONE_KIND, '--zone', settings.zone),
    ]
    // An unchanged pattern or zone skips the stricter parsing, so that reapplying a script or mesh.toml keeps the schedule's times.
    const read = {
      ...settings,
      cron: cron === stored?.cron ? cron : parseValueOrThrow(STRICT_CRON_PATTERN_KIND, '--cron', cron),
      zone: zone === stored?.zone ? zone : parseValueOrThrow(STRICT_TIME_ZONE_KIND, '--zone', zone),
      on: settings.on === undefined ? undefined : this.context.registry.find(settings.on).nodeId,
    }
    return { row, name, settings: read }
  }

  private plan(request: Draft): SchedulesView {
    const { row, name, settings } = this.checked(request)
    const plan = planScheduleChange(this.context, name, settings)
    // `sign` is called only to validate. Skip it for an unchanged schedule, whose host may accept the current author but not this machine.
    if (plan.effect !== 'none') this.sign(name, settings)
    return { ...this.view(row === undefined ? [] : [row], true), plan }
  }

  private add(request: Extract<Change, { does: 'add' }>): ClientCommand | undefined {
    const { row, name, settings } = this.checked(request)
    const signed = this.sign(name, settings)
    const present = row?.versions[0]
    // Adding is idempotent, so that a setup script can be run again.
    if (
      present !== undefined &&
      hasSameSettings(present.text, signed) &&
      (present.text.author === this.context.self || !request.replaces)
    )
      return undefined
    if (present !== undefined && !request.replaces) throw new CodedError('schedule.exists', { name })
    return {
      type: 'schedule.put',
      name,
      replaces: present?.number ?? 0,
      signed,
      ...(request.pauses && { pauses: true }),
    }
  }

  /**
   * Signs the version with this machine as author, because a changed variable or a rollback can change what the command does.
   * @param isSeen whether the user has reviewed and approved this version.
   */
  private adopt(
    name: string,
    version: ScheduleVersion,
    env: ScheduleSettings['env'],
    isSeen = false,
  ): Omit<SignedScheduleDefinition, 'author'> {
    const gone = isSeen ? undefined : findAuthorGoneError(this.context, name, version)
    if (gone !== undefined) throw gone
    const settings = parseScheduleSettings(version.text)
    return this.sign(name, { ...settings, env: { ...settings.env, ...env } })
  }

  /** Validates and signs the settings. A schedule that no machine can ever run is rejected here, instead of showing up later as a missed run. */
  private sign(
    name: string,
    given: Omit<ScheduleSettings, 'policy'>,
  ): Omit<SignedScheduleDefinition, 'author'> {
    const { config, self, keys } = this.context
    if (config.witness) throw new CodedError('node.witness')
    const settings = { ...given, policy: buildPlacementPolicy(config) }
    if (isEndless(given.demand?.resources))
      throw new CodedError('task.not_for_restart', { option: 'a schedule' })
    const signed = signScheduleSettings(keys, name, settings)
    const { machines, blocker: why = '' } = explainRunPlacement(this.context, {
      name,
      settings,
      author: self,
    })
    if (machines.length > 0) return signed
    const { on } = settings
    if (on !== undefined && !this.context.node.queue.members().some(({ nodeId }) => nodeId === on))
      throw new CodedError('schedule.machine_gone', { name, node: on })
    throw new CodedError('schedule.no_machine', { name, author: this.context.registry.nameOf(self), why })
  }
}
