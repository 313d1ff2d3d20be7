/** Compares wanted settings with those of a schedule. The node does this, because it shows the values of variables to nobody. */

import { isDeepStrictEqual } from 'node:util'
import { CodedError } from '../../../base/index.ts'
import { policyOf, toJson } from '../../../node/index.ts'
import type { GivenSchedule, SchedulePlanView } from '../spec.ts'
import { prospectsOf } from './obstacles.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { readingOf, settingsOf } from './schedule-text.ts'
import { scheduleView, settingsView } from './schedule-views.ts'

/** The author and its switches are no difference, so that a file that one machine has applied changes nothing on the next one. */
export function planOf(context: ScheduleContext, name: string, given: GivenSchedule): SchedulePlanView {
  const row = context.node.authority.machine.schedule(name)
  // Both sides pass the same reader, which fills in what is absent.
  const settings = settingsOf({ json: toJson({ ...given, policy: policyOf(context.config) }) })
  const { machines } = prospectsOf(context, { name, settings, author: context.self })
  const wanted = { settings: settingsView(settings), machines, changedVariables: [] }
  if (row === undefined) return { ...wanted, effect: 'adds' }
  const reading = readingOf(row.versions[0].text)
  if (reading instanceof CodedError) return { ...wanted, effect: 'changes' }
  const { env, policy } = reading.settings
  if (isDeepStrictEqual(reading.settings, { ...settings, policy }))
    return { ...wanted, effect: scheduleView(context, row).machines.length === 0 ? 'renews' : 'none' }
  const changedVariables = Object.keys(settings.env).filter(
    (name) => Object.hasOwn(env, name) && env[name] !== settings.env[name],
  )
  return { ...wanted, effect: 'changes', changedVariables }
}
