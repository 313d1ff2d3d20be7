/**
 * Machine-specific files, which would be wrong or useless on another machine. They are copied only on request, in
 * either direction, so this list is short: `.gitignore` names the rest.
 */

/** Populi's own folder, which holds files in transit. */
export const OWN_FOLDER = '.populi'

/** The file beside a copy that records its last setup. It must not have the name of the copy. */
export const setupFileOf = (copy: string): string =>
  copy.replace(/[^/]*$/, (name) => (name === 'setup' ? 'setup~' : 'setup'))

/** The content of the setup file while a setup runs. */
export const SETUP_BEGUN = 'begun'

/** Version control tools run programs configured in these folders, so no other machine may write into them. */
const REPOSITORIES: ReadonlySet<string> = new Set(['.git', '.hg', '.jj', '.svn'])

/** Tools recreate these automatically, so nothing is lost without them. */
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

export const isMachineSpecificName = (name: string): boolean => MACHINE_NAMES.has(name)

export const isDisposableCacheName = (name: string): boolean => DISPOSABLE.has(name)

/** Many file systems ignore case, and those of Windows also ignore trailing dots and spaces. */
export function isRepositoryName(name: string): boolean {
  return name.startsWith('.') && REPOSITORIES.has(name.toLowerCase().replace(/[. ]+$/, ''))
}

/** Whether a folder that contains these names is a Python or conda environment, which has machine-specific absolute paths. */
export const isPythonEnvironment = (names: readonly string[]): boolean =>
  names.includes('pyvenv.cfg') || names.includes('conda-meta')

/** Whether a folder that contains these names is machine-specific, and so is not copied. */
export const isMachineSpecificFolder = (names: readonly string[]): boolean =>
  isPythonEnvironment(names) || names.includes(CACHE_TAG)

/** A folder with both of these files is a node's data directory, and contains the node's key. */
export const NODE_FILES = ['identity.key', 'identity.cbor'] as const
