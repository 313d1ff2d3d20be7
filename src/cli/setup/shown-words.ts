/** Displays an invite's three-word code on the inviting machine. */
import { LIMITS } from '../../base/index.ts'
import type { JoinCodeView } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { printable } from '../render/text.ts'
import { duration } from '../render/time.ts'

/** Interval for checking whether the other machine has joined. */
const POLL_MS = 1000

/** Shows the words on a line of their own, followed by the address to enter if the other machine cannot discover this one. */
export function formatInviteWords(cli: Cli, { words = '', addresses }: JoinCodeView): string {
  const overlays = cli.io.interfaces().filter(({ kind }) => kind === 'overlay')
  const hostOf = (address: string): string =>
    new URL(address.includes('://') ? address : `http://${address}`).hostname
  const networkOf = (address: string): string | undefined =>
    overlays.find((one) => one.addresses.includes(hostOf(address).replace(/^\[|\]$/g, '')))?.name
  const firsts = [...Map.groupBy(addresses, networkOf)]
    .toSorted(([one], [other]) => Number(one !== undefined) - Number(other !== undefined))
    .map(([network, [address = '']]) =>
      printable(network === undefined ? address : `${address} over ${network}`),
    )
  const help = firsts.length === 0 ? '' : `If it asks for an address, type ${firsts.join(', or ')}.\n`
  return `\n  ${words}\n\n${help}`
}

/** Shows an invite's three-word code and waits until a machine joins. Prints the new code if too many wrong guesses replace it. */
export async function showWordsUntilJoined(cli: Cli, invite: string): Promise<void> {
  const first = await cli.client.words({ invite, isNew: true })
  if (first.words === undefined) return
  const left = duration(Math.round((first.expiresUnixMs - cli.io.now()) / 1000) * 1000)
  await cli.say(`\nOr type these three words there within ${left}:\n${formatInviteWords(cli, first)}`)
  await cli.say('Waiting for that machine. Ctrl-C ends only the waiting.\n')
  const interrupted = Promise.withResolvers<'interrupted'>()
  const release = cli.io.onInterrupt(() => interrupted.resolve('interrupted'))
  try {
    for (let shown = first; ;) {
      const cause = await Promise.race([cli.io.pause(POLL_MS), interrupted.promise])
      if (cause === 'interrupted') return
      const now = await cli.client.words({ invite, isNew: false })
      if (now.ended !== undefined) return await cli.say(endText(now))
      if (now.words !== shown.words)
        await cli.say(
          `Wrong words were tried ${LIMITS.wordsGuessesMax} times. These are valid now:\n${formatInviteWords(cli, now)}`,
        )
      shown = now
    }
  } finally {
    release()
  }
}

function endText({ ended, joined = '' }: JoinCodeView): string {
  switch (ended) {
    case 'joined':
      return `${printable(joined)} has joined.\n`
    case 'replaced':
      return 'These words are void, because a newer invite has words of its own. The long invite is still valid.\n'
    case 'guessed':
      return 'Wrong words were tried again and again, perhaps by somebody else on your network. Use the long invite.\n'
    default:
      return 'The three words have expired. `populi invite` shows new ones.\n'
  }
}
