/** Three words that stand for an invite, on the terminal of the machine that has made it. */
import { CodedError, LIMITS } from '../../base/index.ts'
import type { WordsView } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { printable } from '../render/text.ts'
import { duration } from '../render/time.ts'

/** How soon a person sees that the other machine has joined. */
const POLL_MS = 1000

/** `undefined` when the node that runs is older than this program, and knows no words. */
export async function wordsFor(
  cli: Cli,
  request: { readonly invite: string; readonly isNew: boolean },
): Promise<WordsView | undefined> {
  try {
    return await cli.client.words(request)
  } catch (thrown) {
    if (thrown instanceof CodedError && thrown.code === 'wire.unknown_type') return undefined
    throw thrown
  }
}

/** The words by themselves, so that a person finds them at once, and what to do when the other machine finds nobody. */
export function wordsText(cli: Cli, { words = '', addresses }: WordsView): string {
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

/** Shows three words beside an invite, and stays until a machine has joined, so that words that were spoilt can be replaced. */
export async function showWords(cli: Cli, invite: string): Promise<void> {
  const first = await wordsFor(cli, { invite, isNew: true })
  if (first?.words === undefined) return
  const left = duration(Math.round((first.expiresUnixMs - cli.io.now()) / 1000) * 1000)
  await cli.say(`\nOr type these three words there within ${left}:\n${wordsText(cli, first)}`)
  await cli.say('Waiting for that machine. Ctrl-C ends only the waiting.\n')
  const interrupted = Promise.withResolvers<'interrupted'>()
  const release = cli.io.onInterrupt(() => interrupted.resolve('interrupted'))
  try {
    for (let shown = first; ; ) {
      const cause = await Promise.race([cli.io.pause(POLL_MS), interrupted.promise])
      if (cause === 'interrupted') return
      const now = await wordsFor(cli, { invite, isNew: false })
      if (now === undefined || now.ended !== undefined) return await cli.say(now ? endText(now) : '')
      if (now.words !== shown.words)
        await cli.say(
          `Wrong words were tried ${LIMITS.wordsGuessesMax} times. These are valid now:\n${wordsText(cli, now)}`,
        )
      shown = now
    }
  } finally {
    release()
  }
}

function endText({ ended, joined = '' }: WordsView): string {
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
