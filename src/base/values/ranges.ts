import { Refused, type ValueKind, wordKind } from './value.ts'

/** Ascending integers, stored as inclusive ranges. */
export type IntegerRanges = readonly (readonly [first: number, last: number])[]

export const countNumbersInRanges = (ranges: IntegerRanges): number =>
  ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0)

export const expandRanges = (ranges: IntegerRanges): readonly number[] =>
  ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at))

export function collapseToRanges(numbers: readonly number[]): IntegerRanges {
  const ranges: [number, number][] = []
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const open = ranges.at(-1)
    if (open !== undefined && number <= open[1] + 1) open[1] = number
    else ranges.push([number, number])
  }
  return ranges
}

/** Adds a number and merges adjacent ranges, searching from the end. @param number must not be in the ranges yet. */
export function addToRanges(ranges: IntegerRanges, number: number): IntegerRanges {
  const at = ranges.findLastIndex(([first]) => first < number)
  const [before, after] = [ranges[at], ranges[at + 1]]
  const joinsBefore = before?.[1] === number - 1
  const joinsAfter = after?.[0] === number + 1
  const joined = [joinsBefore ? before[0] : number, joinsAfter ? after[1] : number] as const
  return ranges.toSpliced(joinsBefore ? at : at + 1, Number(joinsBefore) + Number(joinsAfter), joined)
}

/** Such as `3,7-9`. */
export const formatRanges = (numbers: readonly number[]): string =>
  collapseToRanges(numbers)
    .map(([first, last]) => (first === last ? first : `${first}-${last}`))
    .join(',')

/** Reads `1-100`, `1..100`, `3,7-9`, and `1-9:2` for every second number. A number that is named twice counts once. */
export function integerRangesKind(sizeMax: number): ValueKind<IntegerRanges> {
  return wordKind(`at most ${sizeMax} whole numbers, such as 1-100 or 3,7-9`, (text) => {
    const given: { first: number; step: number; count: number }[] = []
    for (const part of text.split(/ ?, ?/)) {
      const [, first, last = first, step = 1] =
        /^(\d{1,15})(?: ?(?:[-–]|\.\.) ?(\d{1,15})(?::([1-9]\d{0,14}))?)?$/.exec(part) ?? []
      if (first === undefined) return new Refused()
      if (Number(last) < Number(first)) return new Refused(`write ${last}-${first}`)
      given.push({
        first: Number(first),
        step: Number(step),
        count: Math.floor((Number(last) - Number(first)) / Number(step)) + 1,
      })
    }
    const size = given.reduce((sum, { count }) => sum + count, 0)
    if (size > sizeMax) return new Refused(`these are ${size}`)
    return collapseToRanges(
      given.flatMap(({ first, step, count }) => Array.from({ length: count }, (_, at) => first + at * step)),
    )
  })
}
