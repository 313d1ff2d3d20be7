/** Writes settings into `populi.toml`, and leaves the rest of the file byte for byte as it is. */
import { readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, describeFileError } from '../../base/index.ts'
import { replaceFileSync } from '../../os/index.ts'
import { decodeText, encodeText } from '../text-files/index.ts'
import { CONFIG_FILE } from './load-config.ts'
import { setTomlValue, type TomlValue } from './toml-edit.ts'

/**
 * Leaves the file unchanged if it is not valid TOML.
 * @param settings values by dotted key, such as `remote.lend`.
 * @throws CodedError `config.not_written`, with the lines to add by hand.
 */
export function writeSettings(dataDir: string, settings: Readonly<Record<string, TomlValue>>): void {
  const named = join(dataDir, CONFIG_FILE)
  const all = Object.entries(settings)
  const refused = (why: string, cause?: unknown): CodedError => {
    const lines = all.map(([key, value]) => `\`${key} = ${JSON.stringify(value)}\``).join(' and ')
    return new CodedError('config.not_written', { path: named, why, lines }, { cause })
  }
  try {
    const old = existing(named)
    const text = decodeText(named, old.bytes)
    const changed = all.reduce<string | undefined>(
      (before, [key, value]) => (before === undefined ? before : setTomlValue(before, key, value)),
      text,
    )
    if (changed === undefined || !encodeText(text, old.bytes).equals(old.bytes))
      throw refused('no place in it is safe')
    if (changed !== text) replaceFileSync(old.path, encodeText(changed, old.bytes), old.mode)
  } catch (cause) {
    throw cause instanceof CodedError ? cause : refused(describeFileError(cause), cause)
  }
}

interface Existing {
  /** The resolved path, in case `populi.toml` is a symlink. */
  readonly path: string
  readonly mode: number
  readonly bytes: Buffer
}

function existing(named: string): Existing {
  if (statSync(named, { throwIfNoEntry: false }) === undefined)
    return { path: named, mode: 0o600, bytes: Buffer.alloc(0) }
  const path = realpathSync(named)
  return { path, mode: statSync(path).mode & 0o777, bytes: readFileSync(path) }
}
