/**
 * cli: the program `populi`, with one file for each command. The shell starts `main.ts`. Most commands talk to the running node through its
 * control socket. Only `init`, `join`, `up`, `store` and `import-hub` load code of the node itself.
 */
export { buildProgram, main } from './cli.ts'
export { Cli } from './command.ts'
export { COMPLETION_SCRIPTS } from './commands/completion.ts'
export type { CliDeps, CliNode } from './deps.ts'
export { COMMON_OPTIONS, commandTexts, withSubcommands, wordsOf } from './help/command-text.ts'
export { groupedCommands } from './help/layout.ts'
export { type CliIo, type Sink, streamSink } from './io.ts'
