import type { ConfigFlags } from './load-config.ts'
import type { Setting } from '../../base/values/setting.ts'
import { SETTINGS } from './settings.ts'
import { unknownKey } from './unknown-key.ts'

type ValueOf<Of> = Of extends Setting<infer Value> ? Value : never

/**
 * The settings of `docs/reference/configuration.md` by the names of `SETTINGS`, as values instead of text. As with
 * `populi up`, the environment, `populi.toml` or the default fills in the rest.
 */
export type NodeSettings = {
  readonly [Name in keyof typeof SETTINGS]?: ValueOf<(typeof SETTINGS)[Name]> | undefined
}

/**
 * Passes the settings through the same checks as flags that were typed.
 * @throws CodedError `config.unknown_key`: programs without types can misspell a name.
 */
export function flagsOf(settings: NodeSettings): ConfigFlags {
  const unknown = Object.keys(settings).find((name) => !Object.hasOwn(SETTINGS, name))
  if (unknown !== undefined) throw unknownKey(unknown, 'the settings of createNode', Object.keys(SETTINGS))
  return Object.fromEntries(
    Object.entries(settings).filter(([, value]) => value !== undefined && value !== null),
  )
}
