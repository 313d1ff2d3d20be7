/**
 * cli: the program `populi`, with one file for each command. The shell starts `main.ts`. Most commands talk to the running node through its
 * control socket. Only commands that start a node or work on a stopped one load the node's code. Features add their own commands.
 */

export { gpuCaptureOf, writeNewJson } from './bug-report.ts'
export { buildProgram, main } from './cli.ts'
export { addCommand, addMeshOptions, addParentCommand, Cli, type CliFeature } from './command.ts'
export { COMPLETION_SCRIPTS } from './commands/completion.ts'
export { stopNode } from './commands/down.ts'
export { canAsk, isAgreed } from './commands/expel.ts'
export { printLog } from './commands/logs.ts'
export { userOf } from './commands/service.ts'
export { type Reach, reachOptions, turn } from './commands/switch.ts'
export type { CliDeps, CliNode } from './deps.ts'
export { logOf } from './detached-node.ts'
export { EXIT_FAILED, exitCodeOf, exitCodeOfSignal } from './exit-code.ts'
export { FilesLine } from './files-line.ts'
export {
  COMMON_OPTIONS,
  type CommandText,
  commandTexts,
  type Values,
  withSubcommands,
  wordsOf,
} from './help/command-text.ts'
export { groupedCommands } from './help/layout.ts'
export { absolutePath, type CliIo, type Sink, streamSink } from './io.ts'
export { withLocalAdvice } from './local-advice.ts'
export { refuseForOlderNode, refuseOlderNode } from './older-node.ts'
export {
  attemptOption,
  choiceOption,
  durationOption,
  envOption,
  numberOption,
  optionOf,
  repeated,
  sinceOption,
  tailOption,
} from './options.ts'
export { sayUnreplaced } from './path-warnings.ts'
export { chosenMesh, DEV_PROFILE, devDataDirectory, type MeshOptions } from './profiles.ts'
export { homeOf } from './project/find-project.ts'
export { OptionValues } from './project/option-values.ts'
export { withProject } from './project/project-options.ts'
export type { ServiceView } from './service/service-manager.ts'
export { inShell, needsShell } from './shell-command.ts'
export { addTaskFlags, buildRequest, startsInNamedPath, type TaskFlags } from './task-request.ts'
export { askUnseen } from './unseen-input.ts'
