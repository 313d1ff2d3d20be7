/** Detects environment variables that are set but have no effect, so that the node can warn about them at startup. */

import type { Logger } from '../../base/index.ts'
import { findClosestWord, PATH_VARIABLE_PREFIX, type SettingsContributor } from '../../base/values/index.ts'
import { readVariable } from './read-setting.ts'
import { allSettings } from './settings.ts'

/** Obsolete environment variables of the legacy orchestrator, each with a description of what replaces it. */
export const OBSOLETE_ENV_VARIABLES: Readonly<Record<string, string>> = {
  VOX_ORCHESTRATOR_MESH_REBALANCE_ON_REMOTE_SCHEDULABLE_DROP:
    'waiting tasks are placed again whenever something changes, and running tasks stay where they are',
  VOX_ORCHESTRATOR_MESH_REPLAY_QUEUED_ROUTES_ON_REMOTE_SCHEDULABLE_DROP:
    'waiting tasks are placed again whenever something changes',
  VOX_ORCHESTRATOR_MESH_TRAINING_BUDGET_PRESSURE: 'use `--priority` for tasks and `remote.lending` for nodes',
  VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATED_ROLES:
    'every task on another node has a lease; `--work-type` decides where a task may run',
}

/** Known `POPULI_*` variables that are not settings: the data directory, secrets, and the variables that are passed to tasks. */
const OTHER_VARIABLES: readonly string[] = [
  'POPULI_CAUSED_BY',
  'POPULI_SELF_TEST',
  'POPULI_DATA_DIR',
  'POPULI_PROFILE',
  'POPULI_TRUST_VOLUME',
  'POPULI_ENVELOPE',
  'POPULI_EVENT',
  'POPULI_EVENT_JSON',
  'POPULI_EVENT_NODE',
  'POPULI_EVENT_TASK',
  'POPULI_EXECUTION_ID',
  'POPULI_EXECUTION_OWNER',
  'POPULI_ARTIFACTS',
  'POPULI_FENCING_TOKEN',
  'POPULI_MODELS_TOKEN',
  'POPULI_MODELS_TOKEN_FILE',
  'POPULI_MESSAGE',
  'POPULI_SCHEDULE',
  'POPULI_DUE_TIME',
  'POPULI_ARRAY_INDEX',
  'POPULI_ARRAY_LINE',
  'POPULI_GRID',
  'POPULI_CORES',
  'POPULI_HEAD',
  'POPULI_MACHINES',
  'POPULI_PORT',
  'POPULI_RANK',
  'POPULI_FOLDER',
  'POPULI_FOLDER_ON_HOST',
  'POPULI_GIT_COMMIT',
  'POPULI_GIT_DIRTY',
  'POPULI_ENVIRONMENT_LAYER',
  'POPULI_ENVIRONMENT_PATH',
  'POPULI_IMAGE_ID',
  'POPULI_OLD_WORKER',
  'POPULI_ONLY_OLD_WORKER',
  'POPULI_RULE',
  'POPULI_SETUP',
  'POPULI_SETUP_AUTOMATIC',
  'POPULI_SETUP_FILE',
  'POPULI_UMASK',
  'POPULI_SETUP_FOLDER',
  'POPULI_SETUP_NO_GPUS',
  'POPULI_SETUP_REPEAT',
  'POPULI_SETUP_STATE',
  'POPULI_TASK_ID',
]

const SHOWN_VALUE_CHARS_MAX = 20

/** Warns about each variable that is set but has no effect: obsolete variables, ignored values and unknown `POPULI_*` names. */
export function warnAboutUnusedVariables(
  env: Readonly<Record<string, string | undefined>>,
  logger: Logger,
  features: readonly SettingsContributor[],
): void {
  const isSet = (name: string): boolean => (env[name] ?? '').trim() !== ''
  for (const [variable, instead] of Object.entries(OBSOLETE_ENV_VARIABLES))
    if (isSet(variable)) logger.warn({ variable, instead }, 'this variable has no effect any more')
  const all = Object.values(allSettings(features))
  for (const setting of all)
    for (const variable of setting.env.filter(isSet)) {
      const raw = env[variable] ?? ''
      if (readVariable(setting, variable, raw) !== undefined) continue
      // A key that was pasted in the wrong place can be a private one.
      const value = raw.length > SHOWN_VALUE_CHARS_MAX ? 'its value' : `"${raw}"`
      logger.warn(
        { variable },
        `${variable} is ignored, because ${value} is not valid there; set ${setting.key} instead`,
      )
    }
  const settings = all.flatMap((setting) => setting.env)
  const known = new Set([
    ...settings,
    ...OTHER_VARIABLES,
    ...features.flatMap(({ variables = [] }) => variables),
  ])
  for (const variable of Object.keys(env)) {
    if (!variable.startsWith('POPULI_') || known.has(variable) || !isSet(variable)) continue
    if (variable.startsWith(PATH_VARIABLE_PREFIX)) continue
    const meant = findClosestWord(variable, settings)
    logger.warn(
      { variable },
      `the unknown variable ${variable} has no effect${meant === undefined ? '' : `: did you mean ${meant}?`}`,
    )
  }
}
