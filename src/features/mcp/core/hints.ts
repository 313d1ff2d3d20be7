/** Hints for agents, which name tools and their arguments instead of CLI commands and flags. */

const TOOLS: Readonly<Record<string, string>> = {
  nodes: 'machines',
  gpus: 'machines',
  explain: 'task',
  logs: 'output',
  tasks: 'tasks',
  task: 'task',
  wait: 'wait',
  cancel: 'cancel',
}
/** Matches one of the flags, unless it is part of a `populi` command. A value is captured only before a closing backtick. */
const flagPattern = (flags: readonly string[]): RegExp =>
  new RegExp(`(?<![\\w-]|\`populi\\s[^\`]*)--(${flags.join('|')})\\b(?!-)(?: ([^\`]+)(?=\`))?`, 'g')

/** @param flags the flags that are also tool arguments, such as `gpu-kind`. */
export const rewriteCliHintsAsTools = (text: string, flags: readonly string[]): string =>
  text
    .replace(/`populi files \S+ --get`/g, 'the tool `files`')
    .replace(/`populi cp [^`]*`/g, 'a command that copies it into the folder')
    .replace(/`populi\s(\w+)[^`]*`/g, (all, name: string) =>
      Object.hasOwn(TOOLS, name) ? `the tool \`${TOOLS[name]}\`` : all,
    )
    .replace(flagPattern(flags), (_, name: string, value: string | undefined, at: number, all: string) => {
      const rest = value === undefined ? '' : `${all[at - 1] === '`' ? ':' : ''} ${value}`
      return name.replaceAll('-', '_') + rest
    })

interface Ended {
  readonly command: string
  readonly exitCode: number | undefined
  /** The tail of the output. */
  readonly output: string
  readonly hasFolder: boolean
  /** The path of the project folder on the agent's machine. */
  readonly root: string
}

/** Hints for common agent mistakes: assuming bash, local paths or the local environment. Also checks the output, since a failed command may exit 0. */
export function shellHints({ command, exitCode = 0, output, hasFolder, root }: Ended): string[] {
  const needsBash =
    /^sh: .*(\b(source|pushd|shopt)|\[\[): not found|^sh: .*(Syntax error: .* unexpected|Bad substitution|Illegal option)/m
  const isMissing = exitCode === 127 || /^sh: .*not found$|^sh: .*activate: No such file/m.test(output)
  return [
    needsBash.test(output) && "the command runs in /bin/sh: write `.` for `source`, or use bash -c '…'",
    isMissing &&
      'that machine has its own programs, and your virtual environment is not uploaded: use `uv run PROGRAM`, or make a .venv with `files`, which stays there for the next command',
    (command.includes(root) || /^sh: .*cd: /m.test(output)) &&
      'with `files`, the command starts in a copy of the project that has another path, so use relative paths',
    !hasFolder && exitCode !== 0 && 'the command ran without the files of the project; `files` uploads them',
  ].filter((hint) => hint !== false)
}
