/** Named paths in a command of `mesh.toml` that is a line for the shell. */
import { pathVariable } from '../../../../base/values/index.ts'

/** A comment, a quoted text or an escaped character, which are skipped, or a word that begins with `@NAME`. */
const SHELL_PART =
  /(?<=^|\s)#.*|'[^']*'|"(?:[^"\\]|\\[\s\S])*"|\\.|(?<=^|[\s=<>(|;&])@([\w-]+)(?=$|[\s/:<>)|;&])/g

/** The shell gets a path as a variable, so that spaces and quotes in it stay text. As with `~`, quotes keep a name as it is. */
export const shellLine = (line: string, names: readonly string[]): string =>
  line.replace(SHELL_PART, (whole, name: string | undefined) =>
    name !== undefined && names.includes(name) ? `"$${pathVariable(name)}"` : whole,
  )
