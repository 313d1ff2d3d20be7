/** Versions 0.4 to 0.7 kept most task options in `resources.extra`, which took any value. They are typed fields of `resources` now. */

import { LIMITS, SERVER_KEY_PATTERN } from '../../../base/index.ts'

type Convert = (value: unknown) => unknown

const flag: Convert = (value) => value === true
const texts: Convert = (value) => [value].flat().map(String)

/** Reads each option as those versions did. They ignored the values that give `undefined`, and all other names. */
const OPTIONS: Readonly<Record<string, Convert>> = {
  gpu_model: String,
  min_compute: String,
  image_defaults: flag,
  pull: flag,
  mounts: texts,
  grace: (ms) =>
    typeof ms === 'number' ? Math.min(Math.max(0, Math.round(ms)), LIMITS.taskGraceMsMax) : undefined,
  idle_timeout: (ms) =>
    typeof ms === 'number' ? Math.max(Math.round(ms), LIMITS.idleTimeoutMsMin) : undefined,
  restart: (policy) => (policy === 'always' || policy === 'never' ? policy : undefined),
  server: (key) => (typeof key === 'string' && SERVER_KEY_PATTERN.test(key) ? key : undefined),
  keep_beside: flag,
  same_path: flag,
  no_same_path: flag,
  live: texts,
  datasets: texts,
  outside: texts,
}

/** Converts stored resources that no schema has read yet. Returns the very same value if it has no `extra`. */
export function liftExtraResources(resources: unknown): unknown {
  if (typeof resources !== 'object' || resources === null || !('extra' in resources)) return resources
  const { extra, ...declared } = resources
  const lifted = Object.entries(OPTIONS).flatMap(([name, convert]) => {
    const stored: unknown = Object(extra)[name]
    const value = stored === undefined ? undefined : convert(stored)
    return value === undefined ? [] : [[name, value]]
  })
  return { ...declared, ...Object.fromEntries(lifted) }
}

/** Like `liftExtraResources`, for a value with the field `resources`, such as a `demand`. */
export function liftExtraResourcesIn(holder: unknown): unknown {
  if (typeof holder !== 'object' || holder === null || !('resources' in holder)) return holder
  const resources = liftExtraResources(holder.resources)
  return resources === holder.resources ? holder : { ...holder, resources }
}
