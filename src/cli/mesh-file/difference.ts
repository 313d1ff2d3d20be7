/** Describes the changes of `populi apply`, for people and as JSON. */
import { commandLine } from '../../base/index.ts'
import type { SchedulePlanView } from '../../node/control/index.ts'
import { needsText } from '../render/demand.ts'
import type { Colour, Paint } from '../render/paint.ts'
import { printable } from '../render/text.ts'
import { duration } from '../render/time.ts'
import type { Change } from './changes.ts'

interface Field {
  readonly field: string
  readonly from: string | undefined
  readonly to: string | undefined
}

export interface Difference extends Pick<Change, 'action' | 'name'> {
  readonly fields: readonly Field[]
}

type Texts = Readonly<Record<string, string | undefined>>

function textsOf(settings: SchedulePlanView['settings'] | undefined, changed: readonly string[] = []): Texts {
  if (settings === undefined) return {}
  const { argv, cron, zone, lateMs, on, cwd, demand, variables, retries, timeoutMs } = settings
  const names = variables.toSorted().map((name) => (changed.includes(name) ? `${name} (new value)` : name))
  return {
    command: commandLine(argv),
    ...{ cron, zone, late: duration(lateMs), on, cwd },
    needs: needsText(demand),
    'work-type': demand.workType,
    env: names.join(', ') || undefined,
    retries: retries?.toString(),
    timeout: timeoutMs === undefined ? undefined : duration(timeoutMs),
  }
}

export function differenceOf(change: Change): Difference {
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
    ...(plan.effect !== 'none' && { machines: plan.machines.join(', ') }),
    ...(plan.effect === 'renews' && { author: 'this machine' }),
    paused: String(wanted.paused ?? wasPaused),
  }
  const fields = Object.entries(next).flatMap(([field, to]) =>
    to === old[field] ? [] : [{ field, from: before && old[field], to }],
  )
  return { action, name, fields }
}

const HEADINGS: Readonly<Record<Change['action'], (name: string) => readonly [Colour, string]>> = {
  add: (name) => ['green', `+ ${name}`],
  change: (name) => ['yellow', `~ ${name}`],
  remove: (name) => ['red', `- ${name}`],
  none: (name) => ['dim', `  ${name} is unchanged`],
  keep: (name) => ['dim', `  ${name} is not in the file, and stays unless you add --prune`],
}

export function renderDifference({ action, name, fields }: Difference, paint: Paint): string {
  const lines = fields.map(({ field, from = '(none)', to = '(none)' }) => {
    const text = action === 'add' ? to : `${from} → ${to}`
    return `    ${paint('dim', field.padEnd(9))} ${printable(text)}\n`
  })
  return `${paint(...HEADINGS[action](printable(name)))}\n${lines.join('')}`
}
