import type { SettingsOwner } from '../../base/values/index.ts'
import { type ConfigFlags, loadConfig } from './load-config.ts'
import { allSettings } from './settings.ts'
import type { TomlValue } from './toml-edit.ts'
import { writeSettings } from './write-settings.ts'

/**
 * Checks the settings of a new machine before anything is made.
 * @returns a function that keeps them in `populi.toml`. @throws CodedError `config.*`, as that function does
 */
export function settingsToKeep(
  dataDir: string,
  flags: ConfigFlags | undefined,
  features: readonly SettingsOwner[],
): () => void {
  if (flags === undefined) return () => undefined
  loadConfig({ dataDir, env: process.env, flags, features })
  const given = Object.entries(allSettings(features)).flatMap(([name, { key, kind }]) =>
    flags[name] === undefined ? [] : [[key, valueInFile(kind.read(flags[name]))] as const],
  )
  return () => writeSettings(dataDir, Object.fromEntries(given))
}

/** The value was accepted before. A table is written as lines `NAME=value`, because only one value at a time is changed in the file. */
function valueInFile(value: unknown): TomlValue {
  const isTable = typeof value === 'object' && value !== null && !Array.isArray(value)
  if (!isTable) return value as TomlValue
  return Object.entries(value)
    .map(
      ([name, one]) =>
        `${name}=${typeof one === 'object' && !Array.isArray(one) ? JSON.stringify(one) : one}`,
    )
    .join('\n')
}
