/** Connects waking with the operating system and `populi.toml`. */

import { formatDuration } from '../../../base/values/index.ts'
import { readFeatureSettings, writeSettings } from '../../../node/config/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { idleTimeoutKind, type WAKE_CALLS, WAKE_SETTINGS, type WakeSettingsChange } from '../spec.ts'
import { LINUX_WAKE_SYSTEM } from './system.ts'
import { createWakeFeature, type WakeService, type WakeSettings } from './waking.ts'

export function create(host: Host): FeatureParts<typeof WAKE_CALLS, WakeService> {
  const logger = host.logger.child({ room: 'wake' })
  const context = {
    ...host,
    self: host.identity.peerId,
    meta: host.stores.meta,
    logger,
    system: LINUX_WAKE_SYSTEM,
  }
  return createWakeFeature(context, readFeatureSettings(host.config, WAKE_SETTINGS), (change) =>
    save(host, change),
  )
}

function save(
  { dataDir, readConfig }: Host,
  { wakeable, sleepWhenIdleMs: ms }: WakeSettingsChange,
): WakeSettings {
  // Validate `populi.toml` first: `readConfig` throws if it is invalid, so an invalid file is never modified.
  readConfig()
  writeSettings(dataDir, {
    ...(wakeable !== undefined && { [WAKE_SETTINGS.wakeable.key]: wakeable }),
    ...(ms !== undefined && { [WAKE_SETTINGS.sleepWhenIdleMs.key]: idleText(ms) }),
  })
  return readFeatureSettings(readConfig(), WAKE_SETTINGS)
}

/** Falls back to milliseconds if `formatDuration`, which keeps only the two largest units, would lose precision. */
function idleText(ms: number): string {
  if (ms === 0) return 'off'
  return idleTimeoutKind.read(formatDuration(ms)) === ms ? formatDuration(ms) : `${ms} ms`
}
