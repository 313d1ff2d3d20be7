/** Checks the verdict of the mesh against the lines that the commands themselves have written. */
import type { AbsenceView } from '../../../src/features/fleet/spec.ts'

export const SCHEDULES = ['backup', 'report']
export const PERIOD_MS = 10_000
export const OFFLINE = 'offline'
export const KEPT = ['kept-here', 'kept-for-a-server']

export interface Traces {
  readonly view: AbsenceView
  /** The name of each command that ran, followed by its due time if it has one. */
  readonly lines: readonly string[]
}

/** The lines that the schedules must write during the absence. */
export function dueLines({ fromUnixMs, forMs }: AbsenceView): readonly string[] {
  const first = Math.ceil(fromUnixMs / PERIOD_MS) * PERIOD_MS
  const times = Array.from({ length: forMs / PERIOD_MS }, (_, at) =>
    new Date(first + at * PERIOD_MS).toISOString().replace('.000', ''),
  )
  return SCHEDULES.flatMap((name) => times.map((time) => `${name} ${time}`))
}

export function violationsOf({ view, lines }: Traces): readonly string[] {
  const { state, failures, evidence } = view
  const due = dueLines(view)
  const found = state === 'passed' ? [] : [`the verdict is "${state}": ${failures.join('; ')}`]
  for (const line of [...due, OFFLINE, ...KEPT]) {
    const { length } = lines.filter((one) => one === line)
    if (length !== 1) found.push(`${line} ran ${length} times`)
  }
  // A run at either end of the absence may fall on both sides.
  const counted = evidence?.dueTimes.ran ?? 0
  if (Math.abs(counted - due.length) > 2 * SCHEDULES.length)
    found.push(`the verdict counts ${counted} of ${due.length} due times`)
  const { ranOffline, kept, startedOnce } = evidence?.back ?? {}
  if (ranOffline !== 1 || kept !== KEPT.length || startedOnce !== kept)
    found.push(
      `the verdict counts ${ranOffline} tasks that ran offline, and ${startedOnce} of ${kept} kept ones`,
    )
  return found
}
