/** The settings of a schedule as the signed text that the replicated state keeps. */

import { z } from 'zod'
import type { ScheduleText } from '../../../authority/index.ts'
import { CodedError, LIMITS } from '../../../base/index.ts'
import { fromJson, type OrderKeys, toJson } from '../../../node/index.ts'
import { givenScheduleSchema } from '../spec.ts'
import { Timetable } from '../timetable.ts'

const settingsSchema = givenScheduleSchema.extend({
  /** The author's switches, so that placement does not depend on which node is the leader. */
  policy: z.object({
    remoteExecuteEnabled: z.boolean(),
    leaseGatingEnabled: z.boolean(),
    gatesOpen: z.boolean(),
    isScored: z.boolean(),
  }),
})
export type Settings = z.output<typeof settingsSchema>

const statementOf = (name: string, json: string): Uint8Array => new TextEncoder().encode(`${name}\n${json}`)

/** @throws CodedError `limit.exceeded` */
export function signSettings(
  keys: OrderKeys,
  name: string,
  settings: Settings,
): Omit<ScheduleText, 'author'> {
  const json = toJson(settings)
  const [got, max] = [Buffer.byteLength(json), LIMITS.scheduleBytesMax]
  if (got <= max) return { json, signature: keys.sign(statementOf(name, json)) }
  const what = 'the schedule with its command and variables'
  throw new CodedError('limit.exceeded', { what, got: `${got} bytes`, max: `${max} bytes` })
}

export const isGenuine = (
  keys: OrderKeys,
  name: string,
  { author, json, signature }: ScheduleText,
): boolean => keys.verify(author, statementOf(name, json), signature)

/** @throws CodedError `wire.malformed` */
export const settingsOf = ({ json }: Pick<ScheduleText, 'json'>): Settings =>
  fromJson(settingsSchema, json, 'schedule')

export interface Reading {
  readonly settings: Settings
  readonly timetable: Timetable
}

/** Cache of parsed schedules. A text is immutable, and the leader reads it twice a second. */
const readings = new WeakMap<ScheduleText, Reading | CodedError>()

/** The result is an error when, for example, the time zone is newer than this machine's table of zones. */
export function readingOf(text: ScheduleText): Reading | CodedError {
  const reading = readings.get(text) ?? read(text)
  readings.set(text, reading)
  return reading
}

function read(text: ScheduleText): Reading | CodedError {
  try {
    const settings = settingsOf(text)
    return { settings, timetable: new Timetable(settings.cron, settings.zone) }
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown
    throw thrown
  }
}
