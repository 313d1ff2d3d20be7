/** Reads a backup's passphrase. It is never a command-line argument, which every user of the machine could see. */

import { createReadStream } from 'node:fs'
import { CodedError, describeFileError, LIMITS } from '../../../base/index.ts'
import { absolutePath, type Cli, promptWithoutEcho } from '../../../cli/index.ts'
import { readUpTo } from '../../../node/index.ts'
import { decodeText } from '../../../node/text-files/index.ts'

const refusal = (flaw: string): CodedError => new CodedError('backup.passphrase', { flaw })
const tooLong = (): CodedError => refusal(`is longer than ${LIMITS.passphraseBytesMax} bytes`)

/**
 * @param file a file whose first line is the passphrase. If omitted, the user is prompted.
 * @throws CodedError `backup.passphrase`, `input.not_text`, `operation.cancelled`
 */
export async function readBackupPassphrase(
  cli: Cli,
  use: 'seal' | 'open',
  file: string | undefined,
): Promise<string> {
  const { io } = cli
  const isTyped = io.isStdinTerminal && (file ?? '-') === '-'
  const questions = use === 'seal' ? ['Passphrase for the backup: ', 'The same again: '] : ['Passphrase: ']
  const [first = '', second = first] = isTyped
    ? await promptWithoutEcho(cli, questions, LIMITS.passphraseBytesMax, tooLong)
    : [await firstLine(cli, file)]
  if (first === '') throw refusal('is empty')
  if (first !== second) throw refusal('was not the same both times')
  if (use === 'seal' && [...first].length < LIMITS.passphraseCharsMin)
    throw refusal(`needs at least ${LIMITS.passphraseCharsMin} characters, such as five random words`)
  return first
}

/** Reads the first line of a file or pipe, such as `<(pass show mesh)`. Errors omit the name, in case the user passed the passphrase by mistake. */
async function firstLine({ io }: Cli, file: string | undefined): Promise<string> {
  if (file === undefined) throw refusal('is missing')
  const chunks = file === '-' ? io.stdin : createReadStream(absolutePath(io, file))
  const bytes = await readUpTo(chunks, LIMITS.passphraseBytesMax).catch((cause: unknown) => {
    throw cause instanceof CodedError
      ? cause
      : refusal(`cannot be read from its file: ${describeFileError(cause)}`)
  })
  if (bytes.length > LIMITS.passphraseBytesMax) throw tooLong()
  return decodeText('the file with the passphrase', bytes).split(/[\r\n]/)[0] ?? ''
}
