/** Reads one setting. In order of precedence: flag, environment, `populi.toml`, default. */

import { CodedError } from '../../base/index.ts'
import {
  describeAcceptedValues,
  formatValueForError,
  Refused,
  type Setting,
} from '../../base/values/index.ts'

export interface ConfigLayers {
  /** Whether the flags come from the command line or from an embedding program. Used in error messages. */
  readonly flagsFrom: 'command line' | 'program'
  readonly env: Readonly<Record<string, string | undefined>>
  readonly file: ReadonlyMap<string, unknown>
  readonly filePath: string
}

interface Found {
  readonly given: unknown
  readonly source: string
}

/** Reads and validates one setting. @throws CodedError `config.invalid`, naming the key, the value and the accepted values. */
export function readSetting<Value>(setting: Setting<Value>, flag: unknown, layers: ConfigLayers): Value {
  const found = find(setting, flag, layers)
  if (found === undefined) return setting.default
  const value = setting.kind.read(found.given)
  if (!(value instanceof Refused)) return value
  throw new CodedError('config.invalid', {
    key: setting.key,
    got: setting.kind.isConfidential === true ? '…' : formatValueForError(found.given),
    source: found.source,
    accepts: describeAcceptedValues(setting.kind, value),
  })
}

/** Where the value of a setting comes from; `undefined` for its default. */
export const describeSettingSource = (
  setting: Setting<unknown>,
  flag: unknown,
  layers: ConfigLayers,
): string | undefined => find(setting, flag, layers)?.source

function find(setting: Setting<unknown>, flag: unknown, layers: ConfigLayers): Found | undefined {
  if (flag !== undefined)
    return {
      given: flag,
      source: layers.flagsFrom === 'program' ? 'setting of createNode' : `flag --${setting.flag}`,
    }
  for (const name of setting.env) {
    const raw = layers.env[name]
    // Treat an empty variable as unset, because that is how shells and unit files often clear one.
    if (raw === undefined || raw.trim() === '') continue
    if (isLegacy(name) && setting.olderOnlyTurnsOff && setting.kind.read(raw) === true) continue
    const given = readVariable(setting, name, raw)
    if (given !== undefined) return { given, source: `environment ${name}` }
  }
  const given = layers.file.get(setting.key)
  return given === undefined ? undefined : { given, source: layers.filePath }
}

const isLegacy = (variable: string): boolean => variable.startsWith('VOX_')

/** @returns `undefined` for a value of a legacy variable that the legacy server ignored too. */
export function readVariable(setting: Setting<unknown>, name: string, raw: string): string | undefined {
  if (!isLegacy(name) || setting.older === undefined) return clamped(raw, setting.environmentClamp)
  const understood = setting.older(raw)
  const given = understood && clamped(understood, setting.environmentClamp)
  return setting.kind.read(given) instanceof Refused ? undefined : given
}

function clamped(raw: string, range: readonly [number, number] | undefined): string {
  if (range === undefined || !/^\+?\d+$/.test(raw.trim())) return raw
  return String(Math.min(Math.max(Number(raw), range[0]), range[1]))
}
