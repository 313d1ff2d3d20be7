/**
 * cli: the program `populi`, with one file for each command. The shell starts `main.ts`. Most commands talk to the running node through its
 * control socket. Only commands that start a node or work on a stopped one load the node's code. Features add their own commands.
 */

export { readEachLines, refuseConflictingOptions } from './array-options.ts'
export { captureLocalGpus, writeBugReportFile } from './bug-report.ts'
export { buildProgram, main } from './cli.ts'
export {
  addCommand,
  addDataDirOptions,
  addParentCommand,
  Cli,
  type CliFeature,
  type NamedTask,
  type SweepPart,
  type SweepRun,
  type TaskFilters,
  VERBOSE_OPTION,
} from './command.ts'
export { COMPLETION_SCRIPTS } from './commands/completion.ts'
export { stopNode } from './commands/down.ts'
export { locateRunningTask } from './commands/exec.ts'
export { printTaskLogEvent } from './commands/logs.ts'
export { currentUserName } from './commands/service.ts'
export { addSwitchScopeOptions, type SwitchScopeOptions, setKillSwitch } from './commands/switch.ts'
export { canPromptUser, confirmWithUser } from './confirm.ts'
export type { CliDeps, StartedNodeHandle } from './deps.ts'
export { nodeLogPath } from './detached-node.ts'
export { reportError } from './errors.ts'
export { EXIT_FAILED, exitCodeOfDamage, exitCodeOfSignal, exitCodeOfTask } from './exit-code.ts'
export { TransferProgressLine } from './files-line.ts'
export { type FolderOptions, findRepository } from './folder-options.ts'
export {
  COMMON_OPTIONS,
  type CommandMetadata,
  type CompletionSource,
  commandWordsOf,
  flattenCommandTree,
  metadataByCommand,
} from './help/command-text.ts'
export { groupCommandsByHeading } from './help/layout.ts'
export { absolutePath, type CliIo, createStreamSink, type OutputSink } from './io.ts'
export { adaptErrorToDataDir } from './local-advice.ts'
export { findMachineOrTask, wakePlaces } from './machine-or-task.ts'
export {
  choiceOptionParser,
  createOptionParser,
  durationOptionParser,
  integerOptionParser,
  listGivenOptions,
  parseAttemptOption,
  parseScheduleEnvOption,
  parseTailOption,
  repeatableOptionParser,
  sinceOptionParser,
} from './options.ts'
export { warnAboutUnreplacedPaths } from './path-warnings.ts'
export { type DataDirOptions, DEV_PROFILE, devDataDirectory, resolveDataDirOptions } from './profiles.ts'
export { resolveHomeFolder } from './project/find-project.ts'
export { TomlOptionParser } from './project/option-values.ts'
export { applyProjectOptions } from './project/project-options.ts'
export { readForecast } from './read-forecast.ts'
export { type RetryFlags, readRetryChanges } from './retry-options.ts'
export { findRelaunchCommand } from './service/program.ts'
export type { ServiceView } from './service/service-manager.ts'
export { needsShell, wrapInShell } from './shell-command.ts'
export { findDecidingTask, listNamedParts, listSweepRuns, mentionOtherParts } from './sweep-parts.ts'
export {
  addTaskFlags,
  buildRunRequest,
  completeRequest,
  isCwdInNamedPath,
  type TaskFlags,
} from './task-request.ts'
export { addTaskSelection, selectTasks, TASK_SINCE_MS_MAX, type TaskSelection } from './task-selection.ts'
export { awaitBestEffort } from './unless-slow.ts'
export { promptWithoutEcho } from './unseen-input.ts'
export { collectRetrySecrets, resolveTaskVariables } from './variable-options.ts'
