/** Signs, verifies and parses a schedule's settings, which the replicated state stores as signed JSON. */

import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import type { SignedScheduleDefinition } from '../../../authority/index.ts'
import { CodedError, LIMITS, limitExceeded } from '../../../base/index.ts'
import { type AdminOrderSigner, fromJson, toJson } from '../../../node/index.ts'
import { upgradeScheduleSettings } from '../../migrations/core/index.ts'
import { scheduleInputSchema } from '../spec.ts'
import { Timetable } from '../timetable.ts'

const settingsSchema = scheduleInputSchema.extend({
  /** The placement settings of the machine that wrote the schedule. Stored here so that placement is the same under every leader. */
  policy: z.object({
    remoteExecuteEnabled: z.boolean(),
    leaseGatingEnabled: z.boolean(),
    gatesOpen: z.boolean(),
    isScored: z.boolean(),
  }),
})
export type ScheduleSettings = z.output<typeof settingsSchema>
const storedSettingsSchema = z.preprocess(upgradeScheduleSettings, settingsSchema)

const statementOf = (name: string, json: string): Uint8Array => new TextEncoder().encode(`${name}\n${json}`)

/** @throws CodedError `limit.exceeded` */
export function signScheduleSettings(
  keys: AdminOrderSigner,
  name: string,
  settings: ScheduleSettings,
): Omit<SignedScheduleDefinition, 'author'> {
  const json = toJson(settings)
  const [got, max] = [Buffer.byteLength(json), LIMITS.scheduleBytesMax]
  if (got <= max) return { json, signature: keys.sign(statementOf(name, json)) }
  const what = 'the schedule with its command and variables'
  throw limitExceeded(what, `${got} bytes`, `${max} bytes`)
}

export const hasValidScheduleSignature = (
  keys: AdminOrderSigner,
  name: string,
  { author, json, signature }: SignedScheduleDefinition,
): boolean => keys.verify(author, statementOf(name, json), signature)

/** @throws CodedError `wire.malformed` */
export const parseScheduleSettings = ({ json }: Pick<SignedScheduleDefinition, 'json'>): ScheduleSettings =>
  fromJson(storedSettingsSchema, json, 'schedule')

export interface ParsedSchedule {
  readonly settings: ScheduleSettings
  readonly timetable: Timetable
}

/** Cache of parsed schedules. A text is immutable, and the leader reads it twice a second. */
const readings = new WeakMap<SignedScheduleDefinition, ParsedSchedule | CodedError>()

/** Parses a signed schedule, with caching. Returns an error if parsing fails, for example because this machine does not know the time zone. */
export function parseSignedSchedule(text: SignedScheduleDefinition): ParsedSchedule | CodedError {
  const reading = readings.get(text) ?? read(text)
  readings.set(text, reading)
  return reading
}

/** Compares the settings and not their JSON, in which the order of the fields may differ. */
export function hasSameSettings(
  stored: SignedScheduleDefinition,
  wanted: { readonly json: string },
): boolean {
  const parsed = parseSignedSchedule(stored)
  return !(parsed instanceof CodedError) && isDeepStrictEqual(parsed.settings, parseScheduleSettings(wanted))
}

function read(text: SignedScheduleDefinition): ParsedSchedule | CodedError {
  try {
    const settings = parseScheduleSettings(text)
    return { settings, timetable: new Timetable(settings.cron, settings.zone) }
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown
    throw thrown
  }
}
