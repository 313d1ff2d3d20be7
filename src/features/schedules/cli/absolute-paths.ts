/** Finds absolute paths in a schedule, whose command may run on machines with different folders (ADR 0067). */
import type { ScheduleInput } from '../spec.ts'

/** Matches an absolute path. Excludes system folders, which every machine has, and a slash after a closing quote, which only continues a word. */
const ABSOLUTE =
  /(?<=(?:^|[\s=<>(|;&])["']?)\/(?!(?:bin|dev|etc|proc|sbin|sys|tmp|usr)(?![\w.-]))[\p{L}\p{N}_][^\s"';]*/gu

/** Common top-level data folders. A word that starts with one is a path, never an awk or sed pattern. */
const DATA_ROOT =
  /^\/(home|root|mnt|media|srv|var|opt|run|data|nas|backups?|volume\d*|tank|scratch|storage|workspace|Users|Volumes)(?![\w.-])/
/** Patterns of awk, sed and perl: `/error/ {print}`, `/error/{n++}`, `/debug/d`, `/a/,/b/p`, `/old/s/x/y/`, `/a|b/`. */
const PATTERN = /^\/[^/]*(\/([dpqD!=]?$|[!,{}&|)]|[sy][/|#])|[|\\^[\]()+])/
const SCRIPTED = /(^|[\s/|;&(])([gmn]?awk|g?sed|perl|[ef]?grep|rg|jq)\s/

export function findAbsolutePathInText(text: string): string | undefined {
  return [...text.matchAll(ABSOLUTE)].find(({ 0: word, index }) => {
    if (DATA_ROOT.test(word) || !SCRIPTED.test(text.slice(0, index))) return true
    // Also rule out a regex with a space, such as `/disk full/`, whose closing slash is in a later word.
    return (
      !PATTERN.test(word) &&
      !(word.lastIndexOf('/') === 0 && /^[^/\n]*\S\//.test(text.slice(index + word.length)))
    )
  })?.[0]
}

interface AbsolutePath {
  /** The path. If it is in an environment variable, the variable's name instead, because the value may be a secret. */
  readonly what: string
  /** Where the path was found, as keys of `mesh.toml`. */
  readonly keys: readonly string[]
}

export function findScheduleAbsolutePath({
  argv,
  cwd = '',
  env,
  demand,
}: ScheduleInput): AbsolutePath | undefined {
  // Absolute paths are fine in a container, because its image is the same on every machine.
  if (demand?.resources?.image !== undefined) return undefined
  for (const [key, text] of Object.entries({ command: argv.join(' '), cwd })) {
    const what = findAbsolutePathInText(text)
    if (what !== undefined) return { what, keys: [key] }
  }
  const [name] = Object.entries(env).find(([, value]) => findAbsolutePathInText(value) !== undefined) ?? []
  return name === undefined ? undefined : { what: `the value of ${name}`, keys: ['env', name] }
}
