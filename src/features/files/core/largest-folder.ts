/** Finds the folder that a person should leave out when there are too many files: the deepest one that still has most of them. */
export function largestFolder(paths: readonly string[]): string {
  const counts = new Map<string, number>()
  for (const path of paths)
    for (let end = path.indexOf('/'); end !== -1; end = path.indexOf('/', end + 1)) {
      const folder = path.slice(0, end)
      counts.set(folder, (counts.get(folder) ?? 0) + 1)
    }
  const byCount = [...counts].sort(([a, countA], [b, countB]) => countB - countA || b.length - a.length)
  const [largest] = byCount
  if (largest === undefined) return '.'
  return byCount
    .filter(([, count]) => count * 2 > largest[1])
    .reduce((a, b) => (b[0].startsWith(`${a[0]}/`) ? b : a))[0]
}
