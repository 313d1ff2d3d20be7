/** Merges the lines that several writers have appended to one text. */

const LINE = /[^\n]*\n/g

const isLines = (text: string): boolean => text.endsWith('\n') && !text.includes('\0')

/**
 * Merges the lines that a command appended into a version to which others have also appended. Results arrive in any order, so the lines
 * that the command saw need not be contiguous in `current`.
 * @param seenChars the length of the text that the command saw, which is a prefix of `result`.
 * @param mayOverlap `current` may already have the first new lines, from an earlier download.
 * @returns `undefined` unless both versions only add whole lines.
 */
export function mergeAppended(
  current: string,
  result: string,
  seenChars: number,
  mayOverlap: boolean,
): string | undefined {
  if (!isLines(current) || !isLines(result) || result[seenChars - 1] !== '\n') return undefined
  let found = 0
  for (const [line] of current.matchAll(LINE))
    if (result.startsWith(line, found)) found += line.length
    else if (found === 0) return undefined
  if (found < seenChars) found = measureContained(current, result)
  return found < seenChars ? undefined : current + result.slice(mayOverlap ? found : seenChars)
}

/** The length of the first lines of `result` that `current` has in any order. A download that had to be repeated is logged after later ones. */
function measureContained(current: string, result: string): number {
  const unmatched = Map.groupBy(current.match(LINE) ?? [], String)
  let found = 0
  for (const [line] of result.matchAll(LINE)) {
    if (unmatched.get(line)?.pop() === undefined) break
    found += line.length
  }
  return found
}
