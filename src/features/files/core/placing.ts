/** Decides where each downloaded file goes. A file has three versions: the uploaded one, the current local one, and the result. */

/** How the local content relates to the result. */
export type Relation =
  | 'same'
  /** The result continues the content here, or the other way round, as with logs. */
  | 'beginning_of_result'
  | 'continues_result'
  | 'other'

/** The version that is here now. Both answers can take long, so they are asked for only when they count. */
interface HereNow {
  readonly isAsSent: () => boolean
  readonly relation: () => Relation
  /** The command has seen a version of the file, and the one here is at least as long. */
  readonly mayHaveGrown: boolean
}

/**
 * `place`: the name is free. `replace`: the local file may be overwritten. `drop`: the local file is identical.
 * `beside`: both are kept.
 */
type Placing = 'place' | 'replace' | 'drop' | 'beside'

/** A file is replaced only by a command that has seen it. */
export function decidePlacing(here: HereNow | undefined): Placing {
  if (here === undefined) return 'place'
  if (here.isAsSent()) return 'replace'
  const relation = here.relation()
  if (relation === 'same') return 'drop'
  return relation === 'beginning_of_result' && here.mayHaveGrown ? 'replace' : 'beside'
}

const CONFIG_FILES: ReadonlySet<string> = new Set(['.populiignore', 'populi.project.toml', 'mesh.toml'])
const GIT_FILES: ReadonlySet<string> = new Set(['.gitignore', '.gitattributes', '.gitmodules'])

export const isSteeringName = (name: string): boolean =>
  CONFIG_FILES.has(name.toLowerCase()) || GIT_FILES.has(name.toLowerCase())

/**
 * Whether such a result may be placed under its own name anyway. Many tools write a `.gitignore`, and lines without `!`
 * only exclude more.
 * @param here the current text of the local file.
 */
export function isHarmless(name: string, here: string | undefined, result: string): boolean {
  if (!GIT_FILES.has(name)) return false
  if (name !== '.gitignore') return here === undefined
  const before = here ?? ''
  const isAppended = result.startsWith(before) && (before === '' || before.endsWith('\n'))
  return isAppended && !/^\uFEFF?!/m.test(result.slice(before.length))
}
