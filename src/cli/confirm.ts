/** Asks the user to confirm a change that cannot be undone. */

import { invalidInput } from '../base/index.ts'
import type { Cli } from './command.ts'

export const canPromptUser = ({ json, io }: Cli): boolean =>
  !json && io.isStdinTerminal && io.stderr.isTerminal

/**
 * Prints `text` and asks `question`. @returns whether the user agreed.
 * @throws CodedError `input.invalid` without a terminal
 */
export async function confirmWithUser(
  cli: Cli,
  text: string,
  question: string,
  about: string,
): Promise<boolean> {
  if (!canPromptUser(cli))
    throw invalidInput(
      'call without a terminal for',
      about,
      '--yes as well, because this cannot be taken back',
    )
  // Imported lazily, because these modules would slow down the start of every command.
  const [{ askYesOrNo }, { TerminalPrompter }] = await Promise.all([
    import('./setup/questions.ts'),
    import('./setup/terminal.ts'),
  ])
  const person = new TerminalPrompter(cli, 'the command')
  try {
    await person.tell(text)
    if (await askYesOrNo(person, question, false)) return true
    await person.tell('Nothing was changed.\n')
    cli.exitCode = 1
    return false
  } finally {
    await person.close()
  }
}
