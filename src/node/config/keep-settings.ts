import { CodedError, toCodedError } from '../../base/index.ts'
import type { SettingsOwner } from '../../base/values/index.ts'
import { type ConfigFlags, loadConfig, type WholeConfig } from './load-config.ts'
import type { RemoteUse } from './remote-use.ts'
import { allSettings, SETTINGS } from './settings.ts'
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

/**
 * Keeps in `populi.toml` whether this node lends itself, unless it is a witness, which never does. Without `on`, it only reads.
 * @param read loads the configuration as the node does.
 * @throws CodedError `config.*`
 */
export function changeLend(
  dataDir: string,
  on: boolean | undefined,
  read: () => Pick<WholeConfig, 'witness' | 'remote'>,
): RemoteUse {
  const { witness, remote } = read()
  if (on === undefined || witness) return remote
  writeSettings(dataDir, { [SETTINGS.lend.key]: on })
  return read().remote
}

/**
 * For a running node that has switched something off although `populi.toml` has a mistake or cannot be written, because its
 * owner must be able to take the machine back. Writes the setting if that is possible.
 * @returns `thrown`, with a hint that says what has become of the command.
 */
export function offDespite(thrown: unknown, dataDir: string, key: string): CodedError {
  const { code, message, hint, details } = toCodedError(thrown)
  let outcome = `${key} is off in spite of this`
  try {
    writeSettings(dataDir, { [key]: false })
  } catch {
    outcome = `${key} is off in the running node, but not in the file, so repeat the command when this is repaired`
  }
  return CodedError.fromShape({ code, message, hint: `${outcome}; ${hint}` }, details)
}
