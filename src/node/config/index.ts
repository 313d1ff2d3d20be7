/** node/config: the settings of a node, read from flags, environment, `populi.toml` and defaults, checked as a whole. */
export { changeLend } from './change-lend.ts'
export { settingsToKeep } from './keep-settings.ts'
export {
  type ConfigFlags,
  loadConfig,
  type MetricsConfig,
  type NodeConfig,
  RULE_TABLES,
  readConfigFile,
  type WholeConfig,
} from './load-config.ts'
export type { ModelsConfig } from './models-settings.ts'
export type { OtelConfig } from './otel-settings.ts'
export { loadModelsToken, loadSecrets, readServerKey, secretFiles } from './secrets.ts'
export { SETTINGS } from './settings.ts'
export { PORT_WORD, type StartedModel } from './started-model.ts'
export { PRESETS } from './timings.ts'
export type { TomlFile } from './toml-file.ts'
export { flagsOf, type NodeSettings } from './typed-settings.ts'
export { unknownKey } from './unknown-key.ts'
export { tellIdleVariables } from './variables.ts'
export { replaceFile, writeSettings } from './write-settings.ts'
