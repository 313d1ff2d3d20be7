/**
 * Machine-specific files, which would be wrong or useless on another machine. They are copied only on request, in
 * either direction, so this list is short: `.gitignore` names the rest.
 */

/** Populi's own folder, which holds files in transit. */
export const OWN_FOLDER = '.populi'

/** The file beside a copy that records its last setup. It must not have the name of the copy. */
export const setupFileOf = (copy: string): string =>
  copy.replace(/[^/]*$/, (name) => (name === 'setup' ? 'setup~' : 'setup'))

/** The content of that file while a setup runs. */
export const SETUP_BEGUN = 'begun'

/** Their tools run programs that they name, so no other machine may write into them. */
const REPOSITORIES: ReadonlySet<string> = new Set(['.git', '.hg', '.jj', '.svn'])

/** Tools recreate these by themselves, so nobody misses them. */
const DISPOSABLE: ReadonlySet<string> = new Set([
  '__pycache__',
  '.mypy_cache',
  '.pytest_cache',
  '.ruff_cache',
  '.DS_Store',
  OWN_FOLDER,
])

const MACHINE_NAMES: ReadonlySet<string> = new Set([
  ...REPOSITORIES,
  ...DISPOSABLE,
  ...['node_modules', '.cache', '.tox', '.nox', '.direnv'],
])

/** Marks a folder as a cache (https://bford.info/cachedir/). Cargo writes one into `target`. */
export const CACHE_TAG = 'CACHEDIR.TAG'

export const isMachineName = (name: string): boolean => MACHINE_NAMES.has(name)

export const isDisposable = (name: string): boolean => DISPOSABLE.has(name)

/** Many disks ignore case, and those made for Windows also dots and spaces at the end. */
export function isRepositoryName(name: string): boolean {
  return name.startsWith('.') && REPOSITORIES.has(name.toLowerCase().replace(/[. ]+$/, ''))
}

/** Whether a folder with these names in it is a virtual environment of Python or conda, which has absolute paths of its machine inside. */
export const isEnvironment = (names: readonly string[]): boolean =>
  names.includes('pyvenv.cfg') || names.includes('conda-meta')

/** Whether a folder with these names in it stays on its machine. */
export const isMachineFolder = (names: readonly string[]): boolean =>
  isEnvironment(names) || names.includes(CACHE_TAG)

/** A folder with both of these is the data directory of a node, and has its key. */
export const NODE_FILES = ['identity.key', 'identity.cbor'] as const
