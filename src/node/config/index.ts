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
export type { ModelsConfig } from '../../features/models/settings.ts'
export type { OtelConfig } from '../../features/otel/spec.ts'
export { loadModelsToken, loadSecrets, readServerKey, secretFiles } from './secrets.ts'
export { SETTINGS } from './settings.ts'
export { PORT_WORD, type StartedModel } from '../../features/models/started-model.ts'
export { PRESETS } from './timings.ts'
export type { TomlFile } from './toml-file.ts'
export { flagsOf, type NodeSettings } from './typed-settings.ts'
export { unknownKey } from './unknown-key.ts'
export { tellIdleVariables } from './variables.ts'
export { replaceFile, writeSettings } from './write-settings.ts'
