/** Finds absolute paths in a schedule. Its command travels to machines that may have other folders (ADR 0067). */
import type { GivenSchedule } from '../spec.ts'

/** The folders of the system are the same everywhere. A slash after a closing quote continues a word. */
const ABSOLUTE =
  /(?<=(?:^|[\s=<>(|;&])["']?)\/(?!(?:bin|dev|etc|proc|sbin|sys|tmp|usr)(?![\w.-]))[\p{L}\p{N}_][^\s"';]*/gu

/** Folders at the root that hold data, and so begin no pattern. */
const DATA_ROOT =
  /^\/(home|root|mnt|media|srv|var|opt|run|data|nas|backups?|volume\d*|tank|scratch|storage|workspace|Users|Volumes)(?![\w.-])/
/** Patterns of awk, sed and perl: `/error/ {print}`, `/error/{n++}`, `/debug/d`, `/a/,/b/p`, `/old/s/x/y/`, `/a|b/`. */
const PATTERN = /^\/[^/]*(\/([dpqD!=]?$|[!,{}&|)]|[sy][/|#])|[|\\^[\]()+])/
const SCRIPTED = /(^|[\s/|;&(])([gmn]?awk|g?sed|perl|[ef]?grep|rg|jq)\s/

export function absolutePathIn(text: string): string | undefined {
  return [...text.matchAll(ABSOLUTE)].find(({ 0: word, index }) => {
    if (DATA_ROOT.test(word) || !SCRIPTED.test(text.slice(0, index))) return true
    // A pattern with a space, such as `/disk full/`, ends in a later word.
    return (
      !PATTERN.test(word) &&
      !(word.lastIndexOf('/') === 0 && /^[^/\n]*\S\//.test(text.slice(index + word.length)))
    )
  })?.[0]
}

interface AbsolutePath {
  /** The path itself, or the name of the variable that has it, because its value may be a secret. */
  readonly what: string
  /** Its location, as keys of `mesh.toml`. */
  readonly keys: readonly string[]
}

export function firstAbsolutePath({ argv, cwd = '', env, demand }: GivenSchedule): AbsolutePath | undefined {
  // An image has the same paths on every machine.
  if (demand?.resources?.image !== undefined) return undefined
  for (const [key, text] of Object.entries({ command: argv.join(' '), cwd })) {
    const what = absolutePathIn(text)
    if (what !== undefined) return { what, keys: [key] }
  }
  const [name] = Object.entries(env).find(([, value]) => absolutePathIn(value) !== undefined) ?? []
  return name === undefined ? undefined : { what: `the value of ${name}`, keys: ['env', name] }
}
