/** The declaration of a task option. Flags, TOML keys and MCP arguments derive from it (ADR 0101). */

import type { ValueKind } from '../../base/values/index.ts'

/** An entry point through which tasks are started. The Python package counts as `submit`, and `mesh.toml` as `schedule`. */
export type TaskEntryPoint = 'run' | 'submit' | 'shell' | 'schedule' | 'mcp' | 'exec'

export const DEFAULT_ENTRIES: readonly TaskEntryPoint[] = ['run', 'submit', 'shell', 'schedule', 'mcp']

export interface TaskOption {
  /** The command-line flag with its value placeholder, such as `--gpus <n>`. */
  readonly flag: string
  readonly help: string
  /** The path of the option's value in a request. */
  readonly field: string
  /** The entry points that accept this option. Defaults to `DEFAULT_ENTRIES`. */
  readonly entries?: readonly TaskEntryPoint[]
  /** `kind`, `choices` or `parse` parses the value. Without any of them, the value stays a string. */
  readonly kind?: ValueKind<unknown>
  readonly choices?: readonly string[]
  parse?(text: string, before: unknown): unknown
  /** The flag can be repeated, and the TOML key takes a list. */
  readonly isList?: true
  /** The command line computes the field from several options, instead of copying the value. */
  readonly isDerived?: true
  /** The option includes `--files`. With `paths`, its values are paths in the folder, and the field has them relative to it. */
  readonly includesFiles?: true | 'paths'
  readonly isDroppedByRetry?: true
  /** Exposes the option as an argument of the MCP tools. Otherwise an agent's tasks get it only from the project file. */
  readonly tool?: { readonly type: 'text' | 'texts' | 'number'; readonly help: string }
}

/** Returns the option's flag without dashes or placeholder: `gpus` for `--gpus <n>`. */
export const optionName = ({ flag }: TaskOption): string => flag.slice(2).replace(/ .*/, '')

export const entryAcceptsOption = (
  entry: TaskEntryPoint,
  { entries = DEFAULT_ENTRIES }: TaskOption,
): boolean => entries.includes(entry)

export const readOptionField = (request: object, { field }: TaskOption): unknown =>
  field.split('.').reduce<unknown>((holder, key) => Object(holder)[key], request)

export function writeOptionField(request: object, { field }: TaskOption, value: unknown): void {
  const keys = field.split('.')
  keys.reduce((holder, key, at) => {
    holder[key] = at === keys.length - 1 ? value : { ...holder[key] }
    return holder[key]
  }, Object(request))
}
