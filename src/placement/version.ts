/** Whether `has` (`550.54.14`) is the version `needed` (`550.54`) or a later one. An unknown version is not sufficient. */
export function isVersionAtLeast(has: string | undefined, needed: string | undefined): boolean {
  if (needed === undefined) return true
  if (has === undefined) return false
  const own = has.split('.').map(Number)
  for (const [at, least] of needed.split('.').map(Number).entries()) {
    const mine = own[at] ?? 0
    if (mine !== least) return mine > least
  }
  return true
}
