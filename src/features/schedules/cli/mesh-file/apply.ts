/** `populi apply`: shows how the mesh differs from a file, and changes it when asked to. */

import { CodedError, checkLimit, LIMITS, notice, present, quoteForShell } from '../../../../base/index.ts'
import { formatDuration as duration } from '../../../../base/values/index.ts'
import { type Cli, warnAboutUnreplacedPaths } from '../../../../cli/index.ts'
import { type Colour, printable, type TextColourizer } from '../../../../cli/render/index.ts'
import type { Client } from '../../../../node/control/index.ts'
import { SCHEDULE_CALLS, type SchedulePlanView, type SchedulesView, type ScheduleView } from '../../spec.ts'
import { cronWarning } from '../../timetable.ts'
import { warnOfUndeliveredChange } from '../render.ts'
import type { DeclaredSchedule } from './read-mesh-file.ts'

export interface ApplyOptions {
  readonly yes?: boolean
  readonly prune?: boolean
}

interface Applied {
  /** The number of schedules that had to change. */
  readonly changes: number
  readonly applied: boolean
  readonly schedules: readonly Difference[]
}

/** Prints how the mesh's schedules differ from `wanted` and, with `yes`, makes the changes. The caller prints the summary. */
export async function applySchedules(
  cli: Cli,
  wanted: readonly DeclaredSchedule[],
  { yes = false, prune = false }: ApplyOptions,
): Promise<Applied> {
  const changes = await changesFor(cli.clientOf(SCHEDULE_CALLS), wanted, prune)
  const schedules = changes.map(differenceOf)
  if (!cli.json)
    await cli.io.stdout.write(schedules.map((one) => renderDifference(one, cli.display.paint)).join(''))
  for (const change of changes) {
    if (!('wanted' in change)) continue
    const { name, settings, paused } = change.wanted
    await warnAboutUnreplacedPaths(cli, settings, name)
    const warning = cli.json ? undefined : cronWarning(change.plan.settings.cron)
    await cli.notices.print(notice('schedule.doubt', { cause: warning && `${name}: ${warning}` }))
    if (!cli.json && paused === undefined && change.before?.paused === true)
      await cli.tell(`${name} stays paused; \`paused = false\` in the file resumes it`)
  }
  if (yes) await makeChanges(cli, changes)
  return { changes: changes.filter(isDue).length, applied: yes, schedules }
}

export function formatApplyResult({ changes, applied }: Applied): string {
  if (changes === 0) return 'There is nothing to change.\n'
  const counted = changes === 1 ? '1 schedule' : `${changes} schedules`
  if (applied) return `${counted} ${changes === 1 ? 'was' : 'were'} changed.\n`
  return `Nothing was changed. To change ${counted}, repeat the command with --yes.\n`
}

/** The action for one schedule in the file, the mesh, or both. `keep`: the schedule is not in the file, but is not removed. */
type Change =
  | { readonly action: 'remove' | 'keep'; readonly name: string }
  | {
      readonly action: 'add' | 'change' | 'none'
      readonly name: string
      readonly wanted: DeclaredSchedule
      readonly before: ScheduleView | undefined
      readonly plan: SchedulePlanView
    }

/** Plans the changes without making them. Removals come first, so that a renamed schedule never runs under both names. */
async function changesFor(
  client: Client<typeof SCHEDULE_CALLS>,
  schedules: readonly DeclaredSchedule[],
  prunes: boolean,
): Promise<readonly Change[]> {
  const existing = await client.schedules({ does: 'list' })
  if (existing.noLeaderSinceUnixMs !== undefined) throw new CodedError('authority.no_leader')
  const inFile: Change[] = []
  for (const wanted of schedules) inFile.push(await changeFor(client, wanted))
  const others = existing.schedules.filter(({ name }) => !inFile.some((one) => one.name === name))
  checkLimit('the number of schedules', inFile.length + (prunes ? 0 : others.length), LIMITS.schedulesMax)
  return [...others.map(({ name }): Change => ({ action: prunes ? 'remove' : 'keep', name })), ...inFile]
}

async function changeFor(client: Client<typeof SCHEDULE_CALLS>, wanted: DeclaredSchedule): Promise<Change> {
  const { name, settings, paused, section } = wanted
  const view = await client.schedules({ does: 'plan', name, settings }).catch((thrown: unknown) => {
    if (!(thrown instanceof CodedError) || thrown.httpStatus >= 500) throw thrown
    const where = thrown.code === 'task.no_such_node' ? section.where('on') : section.where()
    throw CodedError.fromShape({ ...thrown.toShape(), message: `${where}: ${thrown.message}` })
  })
  const [before] = view.schedules
  const facts = { wanted, before, plan: present(view.plan, 'the plan that was asked for') }
  if (before === undefined) return { action: 'add', name, ...facts }
  const isEqual = facts.plan.effect === 'none' && (paused ?? before.paused) === before.paused
  return { action: isEqual ? 'none' : 'change', name: before.name, ...facts }
}

const isDue = ({ action }: Change): boolean => action !== 'none' && action !== 'keep'

/** Applies the schedule changes in order. Stops at the first error, and adds the number of completed changes to its message. */
async function makeChanges(cli: Cli, changes: readonly Change[]): Promise<void> {
  const due = changes.filter(isDue)
  for (const [made, change] of due.entries()) {
    const unheardBy = await make(cli.clientOf(SCHEDULE_CALLS), change).catch((thrown: unknown) => {
      if (!(thrown instanceof CodedError)) throw thrown
      const message = `stopped at ${change.name}, after ${made} of ${due.length} changes: ${thrown.message}`
      throw CodedError.fromShape({
        code: thrown.code,
        message,
        hint: `${thrown.hint}; then repeat this command`,
      })
    })
    await warnOfUndeliveredChange(cli, change.name, unheardBy)
  }
}

/** @returns the machine that has not received the change, if any. */
async function make(client: Client<typeof SCHEDULE_CALLS>, change: Change): Promise<string | undefined> {
  const { name } = change
  if (!('wanted' in change)) return (await client.schedules({ does: 'remove', name })).unheardBy
  const { settings, paused } = change.wanted
  const { before, plan } = change
  let view: SchedulesView | undefined
  if (plan.effect !== 'none')
    view = await client.schedules({
      does: 'add',
      name,
      settings,
      replaces: before !== undefined,
      pauses: paused,
    })
  if (before !== undefined && paused === !before.paused)
    view = await client.schedules({ does: paused ? 'pause' : 'resume', name })
  return view?.unheardBy
}

interface Field {
  readonly field: string
  readonly from: string | undefined
  readonly to: string | undefined
}

interface Difference extends Pick<Change, 'action' | 'name'> {
  readonly fields: readonly Field[]
}

type Texts = Readonly<Record<string, string | undefined>>

function textsOf(settings: SchedulePlanView['settings'] | undefined, changed: readonly string[] = []): Texts {
  if (settings === undefined) return {}
  const { argv, cron, zone, lateMs, on, cwd, demand, variables, retries, timeoutMs } = settings
  const names = variables.toSorted().map((name) => (changed.includes(name) ? `${name} (new value)` : name))
  const demands = Object.entries(demand.resources ?? {}).map(([key, value]) => [
    key.replaceAll('_', '-'),
    [value].flat().join(', '),
  ])
  return {
    command: quoteForShell(argv),
    cron,
    zone,
    late: duration(lateMs),
    on,
    cwd,
    ...Object.fromEntries(demands),
    'work-type': demand.workType,
    env: names.join(', ') || undefined,
    secret: settings.secrets?.toSorted().join(', '),
    retries: retries?.toString(),
    timeout: timeoutMs === undefined ? undefined : duration(timeoutMs),
  }
}

function differenceOf(change: Change): Difference {
  const { action, name } = change
  if (!('wanted' in change)) return { action, name, fields: [] }
  const { before, plan, wanted } = change
  const wasPaused = before?.paused ?? false
  const old: Texts = {
    ...textsOf(before?.settings),
    machines: before?.machines.join(', ') || undefined,
    author: before?.author,
    paused: String(wasPaused),
  }
  const next: Texts = {
    ...textsOf(plan.settings, plan.changedVariables),
    machines: plan.effect === 'none' ? old['machines'] : plan.machines.join(', '),
    author: plan.effect === 'renews' ? 'this machine' : old['author'],
    paused: String(wanted.paused ?? wasPaused),
  }
  const fields = Object.keys({ ...next, ...old })
    .filter((field) => next[field] !== old[field])
    .map((field) => ({ field, from: before && old[field], to: next[field] }))
  return { action, name, fields }
}

const HEADINGS: Readonly<Record<Change['action'], (name: string) => readonly [Colour, string]>> = {
  add: (name) => ['green', `+ ${name}`],
  change: (name) => ['yellow', `~ ${name}`],
  remove: (name) => ['red', `- ${name}`],
  none: (name) => ['dim', `  ${name} is unchanged`],
  keep: (name) => ['dim', `  ${name} is not in the file, and stays unless you add --prune`],
}

function renderDifference({ action, name, fields }: Difference, paint: TextColourizer): string {
  const lines = fields.map(({ field, from = '(none)', to = '(none)' }) => {
    const text = action === 'add' ? to : `${from} → ${to}`
    return `    ${paint('dim', field.padEnd(9))} ${printable(text)}\n`
  })
  return `${paint(...HEADINGS[action](printable(name)))}\n${lines.join('')}`
}
