/** The word that is closest to a misspelt one; `undefined` when none is close. Case and separators are ignored. */
export function findClosestWord(typed: string, words: Iterable<string>): string | undefined {
  const wanted = folded(typed)
  // Allow edits to about 40% of the letters, at most 3. So `atic2` matches `attic`, but `nas` does not match `wan`.
  let least = Math.min(3, Math.round(wanted.length * 0.4)) + 1
  let found: string | undefined
  for (const word of words) {
    const distance = editDistance(wanted, folded(word))
    if (distance >= least) continue
    least = distance
    found = word
  }
  return found
}

const folded = (word: string): string =>
  word
    .toLowerCase()
    .replace(/[-_. ]/g, '')
    .slice(0, WORD_CHARS_MAX)

/** Words are cut to this length, because computing the edit distance is quadratic. No valid name is this long. */
const WORD_CHARS_MAX = 64

/** The number of letters to insert, delete, replace or swap with their neighbour (optimal string alignment). */
function editDistance(from: string, to: string): number {
  let beforeLast: readonly number[] = []
  let last: readonly number[] = Array.from({ length: to.length + 1 }, (_, column) => column)
  for (let row = 1; row <= from.length; row++) {
    const current = [row]
    for (let column = 1; column <= to.length; column++) {
      const isSame = from[row - 1] === to[column - 1]
      const isSwapped = from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1]
      current.push(
        Math.min(
          at(last, column) + 1,
          at(current, column - 1) + 1,
          at(last, column - 1) + (isSame ? 0 : 1),
          isSwapped ? at(beforeLast, column - 2) + 1 : Number.POSITIVE_INFINITY,
        ),
      )
    }
    beforeLast = last
    last = current
  }
  return at(last, to.length)
}

const at = (row: readonly number[], column: number): number => row[column] ?? Number.POSITIVE_INFINITY
