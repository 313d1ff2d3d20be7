/** Finds absolute paths in a schedule. Its command travels to machines that may have other folders (ADR 0067). */
import type { GivenSchedule } from '../node/control/index.ts'

/** The folders of the system are the same everywhere. A slash after a closing quote continues a word. */
const ABSOLUTE =
  /(?<=(?:^|[\s=<>(|;&])["']?)\/(?!(?:bin|dev|etc|proc|sbin|sys|tmp|usr)(?![\w.-]))[\p{L}\p{N}_][^\s"';]*/u

export const absolutePathIn = (text: string): string | undefined => ABSOLUTE.exec(text)?.[0]

interface AbsolutePath {
  /** The path itself, or the name of the variable that has it, because its value may be a secret. */
  readonly what: string
  /** Where it stands, as keys of `mesh.toml`. */
  readonly keys: readonly string[]
}

export function firstAbsolutePath({ argv, cwd = '', env }: GivenSchedule): AbsolutePath | undefined {
  for (const [key, text] of Object.entries({ command: argv.join(' '), cwd })) {
    const what = absolutePathIn(text)
    if (what !== undefined) return { what, keys: [key] }
  }
  const [name] = Object.entries(env).find(([, value]) => absolutePathIn(value) !== undefined) ?? []
  return name === undefined ? undefined : { what: `the value of ${name}`, keys: ['env', name] }
}
