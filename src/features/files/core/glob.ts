/**
 * Matches `.gitignore` patterns as git does. Git compares bytes, so patterns and paths are byte strings here: each character is one byte
 * of the UTF-8 text (`toByteString`). The npm package `ignore` compares characters, treats two stars after a letter differently, and takes
 * four times as long.
 */

/** One token of a parsed glob. `set` is a lookup table with a 1 for each matching byte value. */
type Step =
  | { readonly kind: 'byte'; readonly byte: number }
  | { readonly kind: 'set'; readonly set: Uint8Array }
  /** Any bytes except a slash. */
  | { readonly kind: 'run' }
  /** Any bytes, including slashes. */
  | { readonly kind: 'deep' }
  /** Zero or more folders. */
  | { readonly kind: 'folders' }

export type Glob = readonly Step[]

const SLASH = 0x2f
const ANY_BYTE = new Uint8Array(256).fill(1)
ANY_BYTE[SLASH] = 0

/** Converts text to a string with one character per UTF-8 byte. ASCII text, the usual case, is returned unchanged. */
export function toByteString(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the range of ASCII begins with them.
  if (/^[\x00-\x7f]*$/.test(text)) return text
  // `encodeURIComponent` yields one `%XX` per UTF-8 byte; turn each into one character.
  return encodeURIComponent(text).replace(/%(..)/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
}

/** Returns undefined for a pattern that never matches, such as one with an open bracket. */
export function parseGlob(pattern: string): Glob | undefined {
  const steps: Step[] = []
  for (let at = 0; at < pattern.length;) {
    const char = pattern.charAt(at)
    if (char === '*') {
      const end = endOfStars(pattern, at)
      const { step, next } = starStep(pattern, at, end)
      steps.push(step)
      at = next
    } else if (char === '[') {
      const bracket = parseBracket(pattern, at + 1)
      if (bracket === undefined) return undefined
      steps.push({ kind: 'set', set: bracket.set })
      at = bracket.next
    } else {
      if (char === '\\') at++
      if (at === pattern.length) return undefined
      steps.push(
        char === '?' ? { kind: 'set', set: ANY_BYTE } : { kind: 'byte', byte: pattern.charCodeAt(at) },
      )
      at++
    }
  }
  return steps
}

function endOfStars(pattern: string, start: number): number {
  let end = start
  while (pattern.charAt(end) === '*') end++
  return end
}

/** Two or more stars match across slashes only if they form a whole path segment. */
function starStep(pattern: string, start: number, end: number): { step: Step; next: number } {
  const isWholeName =
    end - start > 1 &&
    (start === 0 || pattern.charAt(start - 1) === '/') &&
    (end === pattern.length || pattern.charAt(end) === '/' || pattern.startsWith('\\/', end))
  if (!isWholeName) return { step: { kind: 'run' }, next: end }
  return pattern.charAt(end) === '/'
    ? { step: { kind: 'folders' }, next: end + 1 }
    : { step: { kind: 'deep' }, next: end }
}

/** Matches a path in O(pattern × path) time. Backtracks only to the latest wildcard of each kind, because retrying earlier ones cannot help. */
export function matchesGlob(glob: Glob, path: string): boolean {
  let [step, at] = [0, 0]
  let run: { readonly step: number; at: number } | undefined
  let deep: { readonly step: number; at: number } | undefined
  for (;;) {
    const current = glob[step]
    if (current === undefined && at === path.length) return true
    if (current?.kind === 'run') {
      run = { step, at }
      step++
    } else if (current?.kind === 'deep' || current?.kind === 'folders') {
      deep = { step, at }
      run = undefined
      step++
    } else if (current !== undefined && at < path.length && matchesByte(current, path.charCodeAt(at))) {
      step++
      at++
    } else if (run !== undefined && run.at < path.length && path.charCodeAt(run.at) !== SLASH) {
      run.at++
      step = run.step + 1
      at = run.at
    } else {
      if (deep === undefined) return false
      deep.at = glob[deep.step]?.kind === 'deep' ? deep.at + 1 : path.indexOf('/', deep.at) + 1
      if (deep.at === 0 || deep.at > path.length) return false
      run = undefined
      step = deep.step + 1
      at = deep.at
    }
  }
}

const matchesByte = (step: Step, byte: number): boolean =>
  step.kind === 'byte' ? step.byte === byte : step.kind === 'set' && step.set[byte] === 1

/** The POSIX character classes that git supports, such as `[:alpha:]`. ASCII only. */
const CLASSES: Readonly<Record<string, RegExp>> = {
  alnum: /[0-9A-Za-z]/,
  alpha: /[A-Za-z]/,
  blank: /[ \t]/,
  // biome-ignore lint/suspicious/noControlCharactersInRegex: this class consists of them.
  cntrl: /[\x00-\x1f\x7f]/,
  digit: /[0-9]/,
  graph: /[!-~]/,
  lower: /[a-z]/,
  print: /[ -~]/,
  punct: /[!-/:-@[-`{-~]/,
  space: /[ \t\n\r]/,
  upper: /[A-Z]/,
  xdigit: /[0-9A-Fa-f]/,
}

/** Parses a bracket expression such as `[a-z]`, starting after `[`. Returns undefined if it is unclosed or names an unknown class. */
function parseBracket(pattern: string, start: number): { set: Uint8Array; next: number } | undefined {
  const isNegated = /[!^]/.test(pattern.charAt(start))
  const set = new Uint8Array(256)
  const first = isNegated ? start + 1 : start
  /** The previous byte, as the possible start of a range such as `a-z`. Undefined after a range or a character class. */
  let low: number | undefined
  let at = first
  while (at === first || pattern.charAt(at) !== ']') {
    const name = /^\[:([^\]]*):\]/.exec(pattern.slice(at))?.[1]
    const isRange =
      pattern.charAt(at) === '-' && low !== undefined && !['', ']'].includes(pattern.charAt(at + 1))
    if (name !== undefined) {
      const members = Object.hasOwn(CLASSES, name) ? CLASSES[name] : undefined
      if (members === undefined) return undefined
      for (let byte = 0; byte < 256; byte++) if (members.test(String.fromCharCode(byte))) set[byte] = 1
      low = undefined
      at += name.length + 4
      continue
    }
    if (isRange) at++
    if (pattern.charAt(at) === '\\') at++
    if (at >= pattern.length) return undefined
    const byte = pattern.charCodeAt(at)
    if (isRange) set.fill(1, low, Math.max(low ?? 0, byte + 1))
    else set[byte] = 1
    low = isRange ? undefined : byte
    at++
  }
  if (isNegated) for (const [byte, is] of set.entries()) set[byte] = 1 - is
  set[SLASH] = 0
  return { set, next: at + 1 }
}
