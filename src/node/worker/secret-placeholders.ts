/**
 * Reversible masking, for standard output that `populi run` writes to a pipe or file (ADR 0086). The worker replaces each secret by a
 * placeholder of the same length, such as `***k3Zq_a7B*****`, which spools and logs store. The submitter restores it for that one reader.
 */
import { createHmac, randomBytes } from 'node:crypto'
import { LIMITS } from '../../base/index.ts'
import type { PlaceholderTerms } from '../../task/index.ts'
import { buildSecretPatterns, measurePrefixAtEnd, type SecretPattern } from './secret-mask.ts'

const NOTHING = Buffer.alloc(0)
const TAG_CHARS = 8

interface Replacement extends SecretPattern {
  /** As long as `bytes`. */
  readonly replacement: Buffer
}

type NamedSecrets = readonly (readonly [string, string])[]

const buildTag = (key: string, secret: Buffer): string =>
  createHmac('sha256', key).update(secret).digest('base64url').slice(0, TAG_CHARS)

/** Adds the secrets of the task around an `exec`. @returns `undefined` if the submitter lacks one of their values, or has a newer one. */
export function extendPlaceholderTerms(
  { key, names, inheritedTags = [] }: PlaceholderTerms,
  inherited: readonly SecretPattern[],
): PlaceholderTerms | undefined {
  return inherited.every(({ bytes }) => inheritedTags.includes(buildTag(key, bytes)))
    ? { key, names: [...names, ...inherited.map(({ name }) => name)] }
    : undefined
}

/** The tag begins after the bytes that the worker may release early, so that it always arrives whole. */
function buildPlaceholder(key: string, secret: Buffer): Buffer {
  const placeholder = Buffer.alloc(secret.length, '*')
  placeholder.write(buildTag(key, secret), LIMITS.maskReleasedBytesMax)
  return placeholder
}

export function createPlaceholderMask(
  patterns: readonly SecretPattern[],
  { key, names }: PlaceholderTerms,
): StreamReplacer {
  const known = patterns.filter(({ name }) => names.includes(name))
  return new StreamReplacer(known.map((one) => ({ ...one, replacement: buildPlaceholder(key, one.bytes) })))
}

/**
 * Replaces byte strings across the chunks of a stream. A match is skipped if it overlaps an earlier match, even a skipped one. So the
 * result depends only on nearby bytes, and a replay after a restart of the node gives the same placeholders.
 */
export class StreamReplacer {
  readonly found = new Set<string>()
  readonly replacements: Replacement[]
  /** The longest suffix of the stream that could begin a match. */
  tail: Buffer = NOTHING
  /** The part of `tail` that has not been emitted yet. */
  private held: Buffer = NOTHING
  /** The offset in `tail` at which the earlier matches end. */
  private matchedUntil = 0

  constructor(replacements: Replacement[]) {
    this.replacements = replacements
  }

  /** @returns the bytes that no later chunk can change. They never end inside a replacement. */
  take(chunk: Uint8Array, isLast = false): Uint8Array {
    const raw = Buffer.concat([this.tail, chunk])
    const passed = this.tail.length - this.held.length
    const replaced = Buffer.from(raw)
    const open = isLast
      ? 0
      : Math.max(0, ...this.replacements.map(({ bytes }) => measurePrefixAtEnd(raw, bytes)))
    const decided = raw.length - open
    const matches: [number, Replacement][] = []
    for (const one of this.replacements)
      for (let at = raw.indexOf(one.bytes); at >= 0 && at < decided; at = raw.indexOf(one.bytes, at + 1))
        matches.push([at, one])
    matches.sort(([at, one], [otherAt, other]) => at - otherAt || other.bytes.length - one.bytes.length)
    let end = Math.max(passed, decided)
    for (const [at, { name, replacement }] of matches) {
      if (at >= this.matchedUntil) end = Math.max(end, at + replacement.copy(replaced, at))
      this.matchedUntil = Math.max(this.matchedUntil, at + replacement.length)
      this.found.add(name)
    }
    this.matchedUntil = Math.max(0, this.matchedUntil - decided)
    this.tail = raw.subarray(decided)
    this.held = replaced.subarray(end)
    return replaced.subarray(passed, end)
  }

  /** @returns the held bytes. If they turn out to begin a match, the rest of that match is still replaced. */
  release(): Uint8Array {
    const { held } = this
    this.held = NOTHING
    return held
  }

  end(): Uint8Array {
    return this.take(NOTHING, true)
  }
}

/** The submitter's side, for one `populi run`. Its key is never stored, so a placeholder in a log cannot confirm a guessed value. */
export class SecretRestorer {
  private readonly key = randomBytes(32).toString('base64url')
  private readonly replacer = new StreamReplacer([])
  private readonly values = new Set<string>()
  private readonly isSpooled: boolean

  /** @param isSpooled whether the output passes through a log, which can cut a chunk in the middle of a placeholder. */
  constructor(isSpooled: boolean) {
    this.isSpooled = isSpooled
  }

  /** Call this for each offer, because a stored secret can change between attempts and array members. */
  register(own: NamedSecrets, inherited: NamedSecrets = []): PlaceholderTerms {
    const secrets = [...own, ...inherited]
    for (const { name, bytes: secret } of buildSecretPatterns(
      secrets.filter(([, value]) => !this.values.has(value)),
    ))
      for (let released = 0; released <= LIMITS.maskReleasedBytesMax; released++) {
        const bytes = buildPlaceholder(this.key, secret)
        secret.copy(bytes, 0, 0, released)
        this.replacer.replacements.push({ name, bytes, replacement: secret })
      }
    for (const [, value] of secrets) this.values.add(value)
    const inheritedTags = buildSecretPatterns(inherited).map(({ bytes }) => buildTag(this.key, bytes))
    return { key: this.key, names: own.map(([name]) => name), inheritedTags }
  }

  take(chunk: Uint8Array): Uint8Array {
    const restored = this.replacer.take(chunk)
    const { tail } = this.replacer
    const mayChange = this.isSpooled && (tail.length > LIMITS.maskReleasedBytesMax || tail.includes('*'))
    return mayChange ? restored : Buffer.concat([restored, this.replacer.release()])
  }

  end(): Uint8Array {
    return this.replacer.end()
  }
}
