/** node/config: the settings of a node, read from flags, environment, `populi.toml` and defaults, checked as a whole. */
export { changeLend, offDespite, settingsToKeep } from './keep-settings.ts'
export {
  type ConfigFlags,
  configAtRest,
  loadConfig,
  type NodeConfig,
  readConfigFile,
  settingsOf,
  type WholeConfig,
} from './load-config.ts'
export { credentialsOf, filled, fromFile, loadSecrets, secretFiles } from './secrets.ts'
export { allSettings, SETTINGS } from './settings.ts'
export { PRESETS } from './timings.ts'
export type { TomlFile } from './toml-file.ts'
export { unknownKey } from './toml-file.ts'
export { memberAddressOf } from './value-kinds.ts'
export { tellIdleVariables } from './variables.ts'
export { replaceFile, writeSettings } from './write-settings.ts'
