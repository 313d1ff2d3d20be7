/** Asks for a passphrase or another secret on the terminal, without showing what is typed. */
import { CodedError } from '../base/index.ts'
import type { Cli } from './command.ts'

const ENDS = ['\r', '\n']
const ERASES = ['\x7f', '\b']
/** Ctrl-C and Ctrl-D. */
const CANCELS = ['\x03', '\x04']
/** Ctrl-U. */
const ERASES_ALL = '\x15'

/**
 * Prompts for secrets without echo, and leaves stdin open.
 * @param severalLines builds the error for a multi-line paste. Without it, only the first line is used.
 * @throws CodedError `operation.cancelled`
 */
export async function promptWithoutEcho(
  cli: Cli,
  questions: readonly string[],
  charsMax: number,
  tooLong: () => CodedError,
  severalLines?: () => CodedError,
): Promise<readonly string[]> {
  const terminal = await cli.io.terminal.pass()
  const keys = keysOf(cli.io.stdin, severalLines)
  const answers: string[] = []
  try {
    for (const question of questions) {
      await cli.say(question)
      answers.push(await lineOf(keys, charsMax, tooLong).finally(() => void cli.say('\r\n')))
    }
    return answers
  } finally {
    terminal.restore(false)
  }
}

async function* keysOf(
  chunks: AsyncIterable<Uint8Array>,
  severalLines: (() => CodedError) | undefined,
): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  for await (const chunk of chunks) {
    const text = decoder.decode(chunk, { stream: true }).replaceAll('\r\n', '\n')
    if (severalLines !== undefined && /[\r\n]\s*\S/.test(text)) throw severalLines()
    yield* text
  }
}

async function lineOf(
  keys: AsyncIterator<string>,
  charsMax: number,
  tooLong: () => CodedError,
): Promise<string> {
  let typed: string[] = []
  while (typed.length <= charsMax) {
    const { done, value: key } = await keys.next()
    if (done === true || CANCELS.includes(key))
      throw new CodedError('operation.cancelled', { what: 'the command' })
    if (ENDS.includes(key)) return typed.join('')
    if (ERASES.includes(key)) typed.pop()
    else if (key === ERASES_ALL) typed = []
    else typed.push(key)
  }
  throw tooLong()
}
