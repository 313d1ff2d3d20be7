/** Commands start without a shell. These functions recognise one that was written for a shell. */
import { quoteForShell } from '../base/index.ts'

/** Words that only a shell understands in place of a program name: `NAME=value`, `~/program`, `$HOME/program`, and shell commands. */
const FOR_SHELLS =
  /^(?:[A-Za-z_]\w*=|~|\$|(?:cd|export|source|\.|alias|ulimit|umask|eval|exec|set|unset|if|for|while)$)/

/** Matches a "program name" that is clearly a whole command line. A space alone is no proof, because a path can contain one. */
const SURELY_A_LINE = /^[^/]*\s|\s[-/|&;<>]/

/** Whether the command looks as if it needs a shell: it starts with shell syntax, or is a single argument with spaces. */
export const mayNeedShell = ([program = '', ...rest]: readonly string[]): boolean =>
  FOR_SHELLS.test(program) || (rest.length === 0 && /\s/.test(program))

/** Whether the command certainly needs a shell, and so cannot start on any machine. */
export const needsShell = ([program = '', ...rest]: readonly string[]): boolean =>
  FOR_SHELLS.test(program) || (rest.length === 0 && SURELY_A_LINE.test(program))

/** Rewrites a command to run through a shell, such as `sh -c 'ls | wc'`. */
export function wrapInShell([program = '', ...rest]: readonly string[]): string {
  const line = [program, ...(rest.length === 0 ? [] : [quoteForShell(rest)])].join(' ')
  return quoteForShell(['sh', '-c', line])
}
