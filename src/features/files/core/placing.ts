/** What happens to each file that comes home. There are three versions: as it was sent, as it is here now, and as the command left it. */

/** How the content here relates to the result. */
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

/** `place`: there is nothing in its way. `replace`: what is here may go. `drop`: the same is here already. `beside`: both stay. */
type Placing = 'place' | 'replace' | 'drop' | 'beside'

/** A file is replaced only by a command that has seen it. */
export function decidePlacing(here: HereNow | undefined): Placing {
  if (here === undefined) return 'place'
  if (here.isAsSent()) return 'replace'
  const relation = here.relation()
  if (relation === 'same') return 'drop'
  return relation === 'beginning_of_result' && here.mayHaveGrown ? 'replace' : 'beside'
}

const POPULI_FILES: ReadonlySet<string> = new Set(['.populiignore', 'populi.project.toml', 'mesh.toml'])
const GIT_FILES: ReadonlySet<string> = new Set(['.gitignore', '.gitattributes', '.gitmodules'])

export const isSteeringName = (name: string): boolean =>
  POPULI_FILES.has(name.toLowerCase()) || GIT_FILES.has(name.toLowerCase())

/**
 * Whether such a result may get its name all the same. Many tools write a `.gitignore`, and lines without `!` only leave more out.
 * @param here the text of the file that has the name now.
 */
export function isHarmless(name: string, here: string | undefined, result: string): boolean {
  if (!GIT_FILES.has(name)) return false
  if (name !== '.gitignore') return here === undefined
  const before = here ?? ''
  const isAppended = result.startsWith(before) && (before === '' || before.endsWith('\n'))
  return isAppended && !/^\uFEFF?!/m.test(result.slice(before.length))
}
