const WORDS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  ENOTDIR: 'a part of the path is not a folder',
  EISDIR: 'it is a folder',
  EACCES: 'this user does not have permission',
  EPERM:
    // biome-ignore lint/style/noRestrictedGlobals: only the wording depends on it.
    process.platform === 'darwin'
      ? 'macOS protects it; a service reaches Desktop, Documents and Downloads only with Full Disk Access, so use a folder such as ~/code'
      : 'this user does not have permission',
  ENOSPC: 'the disk is full',
  EIO: 'the disk reports an error',
}

/** Tells why a file cannot be read or written: in words, or with the code of the system if it is a rare one. */
export function fileTrouble(cause: unknown): string {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : String(cause)
  return WORDS[code] ?? code
}
