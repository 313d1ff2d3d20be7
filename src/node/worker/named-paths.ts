import { CodedError } from '../../base/index.ts'
import { pathVariable, withPath } from '../../base/values/index.ts'
import type { Command } from '../../task/index.ts'

/**
 * The command with this machine's paths in place of the names that its task has asked for. Every other `@` stays as it is.
 * @throws CodedError `path.missing` when a name was removed after the task was placed.
 */
export function withPaths(
  command: Command,
  asked: readonly string[] | undefined,
  here: Readonly<Record<string, string>>,
): Command {
  if (asked === undefined) return command
  const paths = new Map(Object.entries(here).filter(([name]) => asked.includes(name)))
  const missing = asked.find((name) => !paths.has(name))
  if (missing !== undefined) throw new CodedError('path.missing', { node: 'the machine', name: missing })
  const placed = (word: string): string => withPath(word, paths)
  const [program, ...rest] = command.argv
  return {
    ...command,
    argv: [placed(program), ...rest.map(placed)],
    cwd: command.cwd && placed(command.cwd),
    env: Object.fromEntries([
      ...Object.entries(command.env).map(([name, value]) => [name, placed(value)]),
      ...Array.from(paths, ([name, path]) => [pathVariable(name), path]),
    ]),
  }
}
