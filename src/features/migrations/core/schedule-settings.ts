import { liftExtraResourcesIn } from './resources.ts'

/**
 * Converts the JSON of a schedule to today's form. Its author's signature covers the stored text, so no replica can rewrite it, and it is
 * converted whenever it is read. A cron pattern needs no conversion, because a stored one is read by the rules of version 0.2.
 */
export function upgradeScheduleSettings(stored: unknown): unknown {
  if (typeof stored !== 'object' || stored === null || !('demand' in stored)) return stored
  return { ...stored, demand: liftExtraResourcesIn(stored.demand) }
}
