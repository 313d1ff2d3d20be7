import { type ConfigFlags, loadConfig } from './load-config.ts'
import { SETTINGS } from './settings.ts'
import type { TomlValue } from './toml-edit.ts'
import { writeSettings } from './write-settings.ts'

/**
 * Checks the settings of a new machine before anything is made.
 * @returns a function that keeps them in `populi.toml`. @throws CodedError `config.*`, as that function does
 */
export function settingsToKeep(dataDir: string, flags?: ConfigFlags): () => void {
  if (flags === undefined) return () => undefined
  loadConfig({ dataDir, env: process.env, flags })
  const given = Object.entries<(typeof SETTINGS)[keyof typeof SETTINGS]>(SETTINGS).flatMap(
    ([name, setting]) => {
      const flag = flags[name as keyof ConfigFlags]
      return flag === undefined ? [] : [[setting.key, valueInFile(setting.kind.read(flag))] as const]
    },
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
