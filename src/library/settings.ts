/** The library's functions for creating a data directory, and the node settings that an embedding program may pass. */

import type { CodedError } from '../base/index.ts'
import type { Settings, SettingValues } from '../base/values/index.ts'
import { FEATURES, type FeatureSettings } from '../features/index.ts'
import { allSettings, type ConfigFlags, type SETTINGS, unknownKeyError } from '../node/config/index.ts'
import type { MadeFolder } from '../node/index.ts'
import * as core from '../node/index.ts'

const noValuesOf = <Table extends Settings>(): {
  readonly [Name in keyof Table]?: SettingValues<Table>[Name] | undefined
} => ({})
/** This constant exists only for its inferred type, which the compiler inlines. That way the library's declarations do not import the types of the features and their packages. */
const NO_SETTINGS = noValuesOf<typeof SETTINGS & FeatureSettings>()

/**
 * The settings listed in `docs/reference/configuration.md`, as typed values. As with `populi up`, omitted ones come from the environment,
 * `populi.toml` or the default.
 */
export type NodeSettings = typeof NO_SETTINGS

interface NewFolder {
  dataDir: string
  nodeId?: string | undefined
  /** Settings to write to the new `populi.toml`. */
  settings?: Readonly<Partial<Record<keyof NodeSettings, unknown>>>
}

/**
 * Founds a mesh with this machine as its first node and only voter.
 * @throws CodedError `store.exists`, `store.write_failed`, `store.corrupt`, `input.invalid`.
 */
export const initNode = (options: NewFolder): Promise<MadeFolder> => core.initNode(options, FEATURES)

/**
 * Joins a mesh with an invite. If the attempt must be retried, `onWait` is called once with the reason.
 * @throws CodedError `enrol.*`, `store.exists`, `input.invalid`.
 */
export const joinNode = (
  options: NewFolder & { invite: string; onWait?: (reason: CodedError) => void },
): Promise<MadeFolder> => core.joinNode(options, FEATURES)

/**
 * Converts settings to flags, so that they get the same validation as on the command line.
 * @throws CodedError `config.unknown_key` for a name misspelled in untyped code.
 */
export function convertSettingsToFlags(settings: NodeSettings): ConfigFlags {
  const known = Object.keys(allSettings(FEATURES))
  const unknown = Object.keys(settings).find((name) => !known.includes(name))
  if (unknown !== undefined) throw unknownKeyError(unknown, 'the settings of createNode', known)
  return Object.fromEntries(
    Object.entries(settings).filter(([, value]) => value !== undefined && value !== null),
  )
}
