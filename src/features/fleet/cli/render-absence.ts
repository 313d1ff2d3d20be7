import { durationText as duration, momentText as moment } from '../../../base/values/index.ts'
import { type Paint, renderFields } from '../../../cli/render/index.ts'
import type { AbsenceView } from '../spec.ts'

type Evidence = NonNullable<AbsenceView['evidence']>

export const awayText = ({ node, observer, fromUnixMs, forMs }: AbsenceView): string =>
  `${node} is away until ${moment(fromUnixMs + forMs)}, and ${observer} watches the mesh`

export function absenceText(view: AbsenceView, look: { readonly paint: Paint }): string {
  const { node, state, evidence, failures, fromUnixMs } = view
  const verdicts = {
    away: [`none yet: ${awayText(view)}`, 'yellow'],
    returning: [`none yet: ${node} has to connect and take up its tasks`, 'yellow'],
    passed: [`passed: nothing waited for ${node}`, 'green'],
    failed: ['failed', 'red'],
  } as const
  const [verdict, colour] = verdicts[state]
  return renderFields(
    [
      ['began', moment(fromUnixMs)],
      ['away', evidence && meanwhileText(evidence)],
      ['back', evidence?.back && returnText(evidence.back)],
      ['trouble', failures.length === 0 ? undefined : failures.join('\n')],
      ['verdict', verdict, colour],
    ],
    look,
  )
}

function meanwhileText({ awayMs, unwatchedMs, dueTimes: { all, ran }, leases }: Evidence): string {
  const gap = unwatchedMs === 0 ? '' : ` (${duration(unwatchedMs)} not watched)`
  const schedules = all === 0 ? 'no schedule was due' : `${ran} of ${all} due times ran`
  return `for ${duration(awayMs)}${gap}: ${schedules}, and ${leases.granted} of ${leases.asked} trial leases were granted`
}

function returnText({ tookMs, ranOffline, kept, startedOnce }: NonNullable<Evidence['back']>): string {
  const after = tookMs === undefined ? 'without a leader' : `after ${duration(tookMs)}`
  const offline = `${ranOffline || 'no'} ${ranOffline > 1 ? 'tasks' : 'task'} ran offline`
  return `${after}: ${offline}, and ${kept === 0 ? 'none was kept for later' : `${startedOnce} of ${kept} kept tasks started once`}`
}
