/** Describes the changes of `populi apply`, for people and as JSON. */

import { commandLine } from '../../../../base/index.ts'
import { durationText as duration } from '../../../../base/values/index.ts'
import { type Colour, type Paint, printable } from '../../../../cli/render/index.ts'
import type { SchedulePlanView } from '../../spec.ts'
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
  const demands = Object.entries(demand.resources ?? {}).map(([key, value]) => [
    key.replaceAll('_', '-'),
    [value].flat().join(', '),
  ])
  return {
    command: commandLine(argv),
    ...{ cron, zone, late: duration(lateMs), on, cwd },
    ...Object.fromEntries(demands),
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

export function renderDifference({ action, name, fields }: Difference, paint: Paint): string {
  const lines = fields.map(({ field, from = '(none)', to = '(none)' }) => {
    const text = action === 'add' ? to : `${from} → ${to}`
    return `    ${paint('dim', field.padEnd(9))} ${printable(text)}\n`
  })
  return `${paint(...HEADINGS[action](printable(name)))}\n${lines.join('')}`
}
