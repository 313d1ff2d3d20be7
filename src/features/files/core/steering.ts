/** Files that decide what populi or git do next. A worker that could write them would choose what is uploaded to it, or what runs here. */

const OF_POPULI: ReadonlySet<string> = new Set(['.populiignore', 'populi.project.toml', 'mesh.toml'])
const OF_GIT: ReadonlySet<string> = new Set(['.gitignore', '.gitattributes', '.gitmodules'])

export const isSteeringName = (name: string): boolean =>
  OF_POPULI.has(name.toLowerCase()) || OF_GIT.has(name.toLowerCase())

/**
 * Whether such a result may get its name all the same. Many tools write a `.gitignore`, and lines without `!` only leave more out.
 * @param here the text of the file that has the name now.
 */
export function isHarmless(name: string, here: string | undefined, result: string): boolean {
  if (!OF_GIT.has(name)) return false
  if (name !== '.gitignore') return here === undefined
  const before = here ?? ''
  const isAppended = result.startsWith(before) && (before === '' || before.endsWith('\n'))
  return isAppended && !/^\uFEFF?!/m.test(result.slice(before.length))
}
