/**
 * Finds arguments that are not UTF-8. Node.js replaces their invalid bytes with U+FFFD, so that a file name in an older encoding would reach
 * the worker as another name. The original bytes are still in the command line that the system keeps.
 */
import { isUtf8 } from 'node:buffer'
import { CodedError } from '../base/index.ts'

const REPLACEMENT = '\ufffd'

/**
 * @param bytesOf reads the raw command line of this process; `undefined` where the system does not keep one.
 * @throws CodedError `input.not_utf8` for the first argument that is not UTF-8.
 */
export function checkArgumentsAreUtf8(argv: readonly string[], bytesOf: () => Buffer | undefined): void {
  if (!argv.some((word) => word.includes(REPLACEMENT))) return
  // Decode as latin1, which maps each byte to one character and so preserves invalid UTF-8.
  const words = bytesOf()?.toString('latin1').split('\0').slice(0, -1).slice(-argv.length) ?? []
  for (const [at, word] of words.entries()) {
    if (isUtf8(Buffer.from(word, 'latin1'))) continue
    // The value of a variable may be a secret, so it is not shown.
    const isVariable = words[at - 1] === '--env' || word.startsWith('--env=')
    const shown = isVariable ? word.replace(/^((?:--env=)?[^=]*=).*$/s, '$1…') : visible(word)
    throw new CodedError('input.not_utf8', { field: `argument ${at + 1}`, got: shown })
  }
}

/** Escapes bytes outside printable ASCII, as in `M\\xfcller.txt`. */
const visible = (word: string): string =>
  word.replace(/[^\x20-\x7e]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
