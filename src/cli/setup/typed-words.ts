/** Exchanges three words, entered by a user or passed by a script, for an invite. */

import { CodedError } from '../../base/index.ts'
import type { Cli } from '../command.ts'
import { canPromptUser } from '../confirm.ts'
import type { UserPrompter } from './questions.ts'

/** How to reach the inviting machine: its address (`--at`), and settings that may configure a proxy. */
type Where = Pick<Parameters<Cli['deps']['inviteForWords']>[0], 'at' | 'settings'>

const ADDRESS = 'Address of the machine that shows the words, such as 192.168.1.5, or Enter to stop: '

/**
 * @param given an invite, which is returned as it is, or three words.
 * @throws CodedError `input.invalid`, `enrol.*`, `store.exists`
 */
export async function resolveInviteOrWords(cli: Cli, given: string, where: Where): Promise<string> {
  // Loaded lazily, because the module is large and rarely needed.
  const { looksLikeJoinWords } = await import('../../words/index.ts')
  if (!looksLikeJoinWords(given)) return given
  if (!canPromptUser(cli)) return exchange(cli, given, where)
  const { TerminalPrompter } = await import('./terminal.ts')
  const person = new TerminalPrompter(cli, 'joining')
  try {
    return await redeemWordsWithPrompts(cli, person, given, where)
  } finally {
    await person.close()
  }
}

/** Exchanges the words for an invite, and prompts for the other machine's address if discovery fails. */
export async function redeemWordsWithPrompts(
  cli: Cli,
  person: UserPrompter,
  words: string,
  given: Where,
): Promise<string> {
  for (let { at } = given; ;) {
    try {
      return await exchange(cli, words, { ...given, at })
    } catch (thrown) {
      const isAboutAddress =
        thrown instanceof CodedError &&
        (thrown.code === 'enrol.words_unanswered' || (thrown.code === 'input.invalid' && at !== given.at))
      if (!isAboutAddress) throw thrown
      await person.tell(`This did not work: ${thrown.message}.\n`)
      at = await person.ask(ADDRESS)
      if (at === '') throw thrown
    }
  }
}

const exchange = (cli: Cli, words: string, where: Where): Promise<string> =>
  cli.deps.inviteForWords({ dataDir: cli.dataDir, words, ...where })
