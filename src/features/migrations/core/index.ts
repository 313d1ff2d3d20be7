/** Pure conversions of old values. Other features use them for signed records, which cannot be rewritten. */

export { liftExtraResources, liftExtraResourcesIn } from './resources.ts'
export { upgradeScheduleSettings } from './schedule-settings.ts'
