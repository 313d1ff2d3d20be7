/** Paths in the commands of `mesh.toml`, which must mean the same on every machine. */
import { pathVariable } from '../../base/values/index.ts'

/** A comment, a quoted text or an escaped character, which are skipped, or a word that begins with `@NAME`. */
const SHELL_PART =
  /(?<=^|\s)#.*|'[^']*'|"(?:[^"\\]|\\[\s\S])*"|\\.|(?<=^|[\s=<>(|;&])@([\w-]+)(?=$|[\s/:<>)|;&])/g

/** The shell gets a path as a variable, so that spaces and quotes in it stay text. As with `~`, quotes keep a name as it is. */
export const shellLine = (line: string, names: readonly string[]): string =>
  line.replace(SHELL_PART, (whole, name: string | undefined) =>
    name !== undefined && names.includes(name) ? `"$${pathVariable(name)}"` : whole,
  )

/** The folders of the system are the same everywhere. A slash after a closing quote continues a word. */
const ABSOLUTE =
  /(?<=(?:^|[\s=<>(|;&])["']?)\/(?!(?:bin|dev|etc|proc|sbin|sys|tmp|usr)(?![\w.-]))[\p{L}\p{N}_][^\s"';]*/u

export const absolutePathIn = (text: string): string | undefined => ABSOLUTE.exec(text)?.[0]
