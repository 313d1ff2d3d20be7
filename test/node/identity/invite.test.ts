import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { createInvite, parseInvite, SigningKey } from '../../../src/node/identity/index.ts'
import { rootFingerprintOf, scopeIdOfRootKey } from '../../../src/node/identity/scope.ts'
import { codeOf, forgeInvite, HOUR, NOW, packInvite } from './fixtures.ts'

const rootPublicKey = SigningKey.generate().publicKey
const hostKey = SigningKey.generate().publicKey
const create = (urls: readonly string[] = ['http://192.168.1.5:9847'], ttlMs = HOUR) =>
  createInvite({ rootPublicKey, hostKey, urls, ttlMs, nowUnixMs: NOW })

/** The defect of a text. The error must never repeat the text itself. */
function reasonOf(text: string): string {
  try {
    parseInvite(text)
  } catch (cause) {
    if (!(cause instanceof CodedError) || cause.code !== 'enrol.invite_malformed') throw cause
    if (text.length > 12) expect(`${cause.message} ${cause.hint}`).not.toContain(text.slice(8, 40))
    return String(cause.details.reason)
  }
  return 'accepted'
}

describe('invite', () => {
  it('tells the joiner what the inviting mesh put in', () => {
    const { text, record } = create(['http://192.168.1.5:9847', 'https://mesh.example/ignored?x=1'])
    expect(parseInvite(text)).toEqual({
      urls: ['http://192.168.1.5:9847', 'https://mesh.example'],
      scopeId: scopeIdOfRootKey(rootPublicKey),
      rootFingerprint: rootFingerprintOf(rootPublicKey),
      hostKey,
      inviteId: record.inviteId,
      derivedKey: record.derivedKey,
      expiresUnixMs: NOW + HOUR,
    })
    expect(text).toMatch(/^populi2\.[A-Za-z0-9_-]{150,300}$/)
  })

  it('its record does not hold the secret, and no two invites share anything', () => {
    const { text, record } = create()
    let secret: unknown
    forgeInvite(text, (content) => {
      secret = content[3]
      return content
    })
    expect(record.derivedKey).not.toEqual(secret)
    const other = create().record
    expect(other.inviteId).not.toBe(record.inviteId)
    expect(other.derivedKey).not.toEqual(record.derivedKey)
  })

  it('may be broken over lines', () => {
    const { text } = create()
    const broken = `  ${text.slice(0, 40)}\n   ${text.slice(40, 90)}\r\n${text.slice(90)}\t`
    expect(parseInvite(broken)).toEqual(parseInvite(text))
  })

  it('is known to be cut off wherever it is cut off', () => {
    const { text } = create()
    for (let length = 'populi2.'.length; length < text.length; length += 1) {
      expect(reasonOf(text.slice(0, length))).toBe('its end is missing')
    }
  })

  it('is refused when any one character was changed', () => {
    const { text } = create()
    for (let index = 0; index < text.length; index += 1) {
      const other = text[index] === 'A' ? 'B' : 'A'
      expect(reasonOf(text.slice(0, index) + other + text.slice(index + 1))).not.toBe('accepted')
    }
    const last = text.length - 1
    expect(reasonOf(`${text.slice(0, 60)}${text[60] === 'x' ? 'y' : 'x'}${text.slice(61)}`)).toContain(
      'changed',
    )
    expect(reasonOf(`${text.slice(0, last)}!`)).toContain(`character ${last + 1}`)
  })

  it.each([
    ['', 'it is empty'],
    ['   ', 'it is empty'],
    ['hello', 'it does not contain "populi2."'],
    ['https://example.org/', 'it does not contain "populi2."'],
    ['populi3.AAAA', 'format 3, but this version of populi reads format 2'],
    ['populi2.', 'its end is missing'],
    [`populi2.${'A'.repeat(LIMITS.inviteTextCharsMax)}`, 'but the limit is 65536'],
  ])('"%.20s" is told apart', (text, reason) => {
    expect(reasonOf(text)).toContain(reason)
  })

  it.each<[string, (text: string) => string]>([
    [
      'a mail that was quoted and wrapped',
      (text) => `Ada wrote:\r\n>> ${text.match(/.{1,60}/g)?.join('\r\n>> ')}\r\n>> Cheers`,
    ],
    ['quoted-printable', (text) => `${text.slice(0, 75)}=\r\n${text.slice(75)}`],
    ['backticks within a sentence', (text) => `Install it, then run \`populi join ${text}\` on attic.`],
    ['quotes of a word processor', (text) => `“${text}”`],
    ['a sentence that names another one', (text) => `Paste the whole populi2.… string:\n${text}\nSee you`],
    ['invisible characters', (text) => `\ufeff${text.slice(0, 50)}\u00ad\u200b${text.slice(50)}`],
    ['UTF-16', (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le').toString()],
    ['another invite behind it', (text) => `${text}${create().text}`],
  ])('is read out of %s', (_, around) => {
    const { text } = create()
    expect(parseInvite(around(text))).toEqual(parseInvite(text))
  })

  it.each([
    ['no URL', 0, []],
    ['a URL of another kind', 0, ['file:///etc/passwd']],
    ['a URL that is none', 0, ['nonsense']],
    ['nine URLs', 0, Array(9).fill('http://a')],
    ['a short fingerprint', 1, new Uint8Array(31)],
    ['a text for an id', 2, 'id'],
    ['a short secret', 3, new Uint8Array(16)],
    ['an expiry that is no number', 4, 'soon'],
    ['an expiry that no calendar has', 4, 9e15],
  ])('content with %s does not fit', (_, position, value) => {
    const forged = forgeInvite(create().text, (content) => content.with(position, value))
    expect(reasonOf(forged)).toBe('its content is not that of an invite')
  })

  it('whatever the text, the only failure is a malformed invite', async () => {
    const anything = fc.oneof(
      fc.string({ maxLength: 300 }),
      fc.string({ maxLength: 300 }).map((text) => `populi2.${text}`),
      fc.base64String({ maxLength: 300 }).map((text) => `populi2.${text.replaceAll('=', '')}`),
      fc.uint8Array({ maxLength: 300 }).map(packInvite),
      fc.tuple(fc.nat(4), fc.anything({ maxDepth: 1 })).map(([position, value]) => {
        const plain = typeof value === 'string' || typeof value === 'number' ? value : null
        return forgeInvite(create().text, (content) => content.with(position, plain))
      }),
    )
    await fc.assert(
      fc.property(anything, (text) => {
        reasonOf(text)
      }),
      { numRuns: 1000 },
    )
  })

  it('is not made without a URL, with a URL of another kind, or for a time that makes no sense', async () => {
    expect(await codeOf(() => create([]))).toBe('enrol.no_address')
    expect(await codeOf(() => create(['ftp://example.org']))).toBe('input.invalid')
    expect(await codeOf(() => create(['nonsense']))).toBe('input.invalid')
    expect(await codeOf(() => create([`http://${'a'.repeat(300)}`]))).toBe('input.invalid')
    for (const ttlMs of [0, -1, Number.NaN, LIMITS.inviteTtlMsMax + 1]) {
      expect(await codeOf(() => create(['http://a'], ttlMs))).toBe('input.invalid')
    }
  })

  it('carries each URL once, and says which of too many it carries', () => {
    const many = Array.from({ length: 12 }, (_, index) => `http://10.0.0.${index}:9847`)
    const { urls, text } = create(['http://10.0.0.0:9847/', ...many])
    expect(urls).toEqual(many.slice(0, LIMITS.inviteUrlsMax))
    expect(parseInvite(text).urls).toEqual(urls)
  })

  it('with every URL at its limit still fits', () => {
    const long = Array.from({ length: LIMITS.inviteUrlsMax }, (_, index) => {
      const label = `${index}${'a'.repeat(59)}`
      return `http://${label}.${label}.${label}:65535`
    })
    const { text } = create(long)
    expect(text.length).toBeLessThan(4096)
    expect(parseInvite(text).urls).toEqual(long)
  })
})
