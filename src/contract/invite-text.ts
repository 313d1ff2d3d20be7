/**
 * Finds invites in pasted text. Mail programs, chats and editors break long lines, add quote marks and surround the invite with other text. An invite
 * contains its own length, so its end does not have to be guessed.
 */

/** Size of the length prefix at the start of an encoded invite. */
export const INVITE_LENGTH_BYTES = 2
/** Size of the trailing checksum. */
export const INVITE_CHECKSUM_BYTES = 4

/** Whitespace, invisible characters, and quote or code markup. None of them can be part of an invite. */
const MARKS = /[\s\p{C}>|`"'*=]+/gu
const BEGIN = /populi\d{1,4}\./g
/** The number of leading base64url characters that encode the length. */
const LENGTH_CHARS = 3

interface FoundInvite {
  /** The invite with line breaks and quoting removed, starting with `populi`. */
  readonly text: string
  /** Whether the invite has its full length. Its content may still be invalid. */
  readonly isWhole: boolean
}

/** All invites in the text, in their order. */
export function findInvitesInText(text: string): readonly FoundInvite[] {
  const unbroken = text.replace(MARKS, '')
  return Array.from(unbroken.matchAll(BEGIN), ({ index, 0: begin }) => {
    const tail = unbroken.slice(index + begin.length)
    const encoded = /^[\w-]*/.exec(tail)?.[0] ?? ''
    const chars = readEncodedLength(encoded)
    return chars === undefined || encoded.length < chars
      ? { text: begin + tail, isWhole: false }
      : { text: begin + encoded.slice(0, chars), isWhole: true }
  })
}

function readEncodedLength(encoded: string): number | undefined {
  if (encoded.length < LENGTH_CHARS) return undefined
  const length = Buffer.from(encoded.slice(0, LENGTH_CHARS), 'base64url').readUInt16BE(0)
  return Math.ceil(((INVITE_LENGTH_BYTES + length + INVITE_CHECKSUM_BYTES) * 4) / 3)
}
