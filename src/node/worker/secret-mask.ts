/** Replaces the values of secrets in one stream by asterisks, byte for byte, also where a value spans several chunks. */

import { LIMITS } from '../../base/index.ts'

const ASTERISK = 0x2a
const NOTHING = Buffer.alloc(0)

export interface SecretPattern {
  readonly name: string
  readonly bytes: Buffer
}

/** Builds the byte patterns to mask: each secret value and each of its lines, because terminals and loggers change line breaks. */
export function buildSecretPatterns(
  secrets: readonly (readonly [string, string])[],
): readonly SecretPattern[] {
  return secrets.flatMap(([name, value]) =>
    [...new Set([value, ...value.split('\n')].map((text) => text.trim()))]
      .filter((text) => text.length >= LIMITS.maskedSecretCharsMin)
      .map((text) => ({ name, bytes: Buffer.from(text) })),
  )
}

export class SecretMask {
  /** The names of the secrets found in the stream so far. */
  readonly found = new Set<string>()
  private readonly patterns: readonly SecretPattern[]
  /** The longest suffix of the stream that is a prefix of a secret. */
  tail: Buffer = NOTHING
  /** The part of `tail` that has not been emitted yet. It may already contain asterisks for another secret. */
  private held: Buffer = NOTHING

  constructor(patterns: readonly SecretPattern[]) {
    this.patterns = patterns
  }

  /** Whether the buffered output is at most half of a secret, and so is probably ordinary text that only begins like one. */
  get holdsLittle(): boolean {
    const { tail, held, patterns } = this
    return (
      held.length > 0 && patterns.every(({ bytes }) => measurePrefixAtEnd(tail, bytes) * 2 <= bytes.length)
    )
  }

  /** Masks a chunk, holding back trailing bytes that could be the start of a secret. @returns the bytes that are safe to emit. */
  take(chunk: Uint8Array): Uint8Array {
    const raw = Buffer.concat([this.tail, chunk])
    const passed = this.tail.length - this.held.length
    const masked = Buffer.from(raw)
    this.held.copy(masked, passed)
    let open = 0
    for (const { name, bytes } of this.patterns) {
      for (let at = raw.indexOf(bytes), end = 0; at >= 0; at = raw.indexOf(bytes, at + 1)) {
        masked.fill(ASTERISK, Math.max(at, end), at + bytes.length)
        end = at + bytes.length
        this.found.add(name)
      }
      open = Math.max(open, measurePrefixAtEnd(raw, bytes))
    }
    const end = Math.max(passed, raw.length - open)
    this.tail = raw.subarray(raw.length - open)
    this.held = masked.subarray(end)
    return masked.subarray(passed, end)
  }

  /** @returns the held bytes. If they turn out to begin a secret, the rest of that secret is still masked. */
  release(): Uint8Array {
    const { held } = this
    this.held = NOTHING
    return held
  }

  end(): Uint8Array {
    return this.release()
  }
}

/** The length of the longest suffix of `bytes` that is a proper prefix of `value`. */
export function measurePrefixAtEnd(bytes: Buffer, value: Buffer): number {
  const first = value.subarray(0, 1)
  const from = Math.max(0, bytes.length - value.length + 1)
  for (let at = bytes.indexOf(first, from); at >= 0; at = bytes.indexOf(first, at + 1))
    if (value.compare(bytes, at, bytes.length, 0, bytes.length - at) === 0) return bytes.length - at
  return 0
}

/** Masks the secrets in a text, including a partial secret at the end of a truncated text. */
export function maskSecretsInText(patterns: readonly SecretPattern[], text: string): string {
  const mask = new SecretMask(patterns)
  const most = mask.take(Buffer.from(text))
  const rest = Buffer.from(mask.release())
  if (rest.length >= LIMITS.maskedSecretCharsMin) rest.fill(ASTERISK)
  return Buffer.concat([most, rest]).toString().slice(0, text.length).toWellFormed()
}
