import type { ValueKind } from './value.ts'

export interface Setting<Value> {
  /** Path in `populi.toml`: `peer.port` is `port` in the table `[peer]`. */
  readonly key: string
  /** Environment variables. The first one that is set and not blank counts. `VOX_…` are names of the older `populi`. */
  readonly env: readonly string[]
  /** Flag of `populi up`, without the dashes. */
  readonly flag: string
  readonly kind: ValueKind<Value>
  readonly default: Value
  /** For people, when the default is more than a value. */
  readonly defaultText?: string
  readonly doc: string
  /** Its value in `populi.toml` is a table, whose keys are no settings. */
  readonly isTable?: true
  /**
   * The older `populi` moved a number from the environment into this range instead of refusing it. The environment, and
   * only the environment, still does.
   */
  readonly environmentClamp?: readonly [min: number, max: number]
  /**
   * Reads the variables `VOX_…` like the older `populi`, which ignored every value that it did not understand. Returns
   * `undefined` for such a value. This applies to these names only.
   */
  readonly older?: (raw: string) => string | undefined
}

/** Settings by the names that they have in programs. */
export type Settings = Readonly<Record<string, Setting<unknown>>>
export type ValuesOf<Table extends Settings> = {
  readonly [Name in keyof Table]: Table[Name] extends Setting<infer Value> ? Value : never
}

/** A part that adds to `populi.toml`. */
export interface SettingsOwner {
  readonly settings?: Settings
  /** Tables of the file that it reads by itself. */
  readonly tables?: readonly string[]
  /** Variables that it sets for commands. A node that inherits one does not warn of it. */
  readonly variables?: readonly string[]
}

export const setting = <Value>(definition: Setting<Value>): Setting<Value> => definition

/** The digits of a number below 2⁶⁴, without spaces around them. */
export const olderNumber = (raw: string): string | undefined =>
  /^\+?\d+$/.test(raw) && BigInt(raw) < 2n ** 64n ? raw : undefined

export const olderTrimmedNumber = (raw: string): string | undefined => olderNumber(raw.trim())

export const olderText = (raw: string): string => raw

/** The older `populi` had other defaults for some switches, so only an explicit 0 or false in their variables counts. */
export const olderOff = (raw: string): string | undefined =>
  /^(0|false)$/i.test(raw.trim()) ? 'off' : undefined
