const EVICTED =
  'its content is only in a cloud, such as iCloud (EDEADLK); open the file once, or run `populi service install` and `populi service restart`, so that the node may download such files'

const WORDS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  ENOTDIR: 'a part of the path is not a folder',
  EISDIR: 'it is a folder',
  EACCES: 'this user does not have permission',
  EPERM:
    // biome-ignore lint/style/noRestrictedGlobals: only the wording depends on it.
    process.platform === 'darwin'
      ? 'macOS protects it; a service reaches Desktop, Documents and Downloads only with Full Disk Access, so use a folder such as ~/code, or let `populi doctor` name the program that needs it'
      : 'this user does not have permission',
  ENOSPC: 'the disk is full',
  EIO: 'the disk reports an error',
  // Node.js has no name for EDEADLK, which is 11 on macOS and 35 on Linux.
  'Unknown system error -11': EVICTED,
  'Unknown system error -35': EVICTED,
  EDEADLK: EVICTED,
}

/** Describes a file system error in words, or returns the errno code for a rare one. */
export function describeFileError(cause: unknown): string {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : String(cause)
  return WORDS[code] ?? code
}
