/**
 * Recognizes machine-specific files, such as caches and virtual environments. They are uploaded or downloaded only on request, so the
 * list is kept short; `.gitignore` covers the rest.
 */

/** Populi's own folder, which holds files in transit. */
export const STATE_FOLDER_NAME = '.populi'

/** The path of the file that records a folder copy's last setup: `setup` next to the copy, or `setup~` if the copy has that name. */
export const setupFileOf = (copy: string): string =>
  copy.replace(/[^/]*$/, (name) => (name === 'setup' ? 'setup~' : 'setup'))

/** The content of the setup file while a setup runs. */
export const SETUP_RUNNING_MARKER = 'begun'

/** Version control tools run programs configured in these folders, so no other machine may write into them. */
const REPOSITORIES: ReadonlySet<string> = new Set(['.git', '.hg', '.jj', '.svn'])

/** Caches that tools recreate automatically, so skipping them loses nothing. */
const DISPOSABLE: ReadonlySet<string> = new Set([
  '__pycache__',
  '.mypy_cache',
  '.pytest_cache',
  '.ruff_cache',
  '.DS_Store',
  STATE_FOLDER_NAME,
])

const MACHINE_NAMES: ReadonlySet<string> = new Set([
  ...REPOSITORIES,
  ...DISPOSABLE,
  ...['node_modules', '.cache', '.tox', '.nox', '.direnv', '.pixi'],
])

/** Marks a folder as a cache (https://bford.info/cachedir/). Cargo writes one into `target`. */
export const CACHE_TAG = 'CACHEDIR.TAG'

export const isMachineSpecificName = (name: string): boolean => MACHINE_NAMES.has(name)

export const isDisposableCacheName = (name: string): boolean => DISPOSABLE.has(name)

/** Whether `name` is `.git` or similar. Ignores case and trailing dots or spaces, as some file systems do. */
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
export const NODE_IDENTITY_FILES = ['identity.key', 'identity.cbor'] as const
