/** The prompts of `populi up` on a new machine, in order. Nothing is created until all are answered. */

import { CodedError } from '../../base/index.ts'
import { onOffKind, Refused } from '../../base/values/index.ts'
import { findInvitesInText } from '../../contract/index.ts'
import type { ProposedInterface } from './proposed-interfaces.ts'

/** Prompts the user at the terminal. */
export interface UserPrompter {
  /** Asks a question and returns the trimmed reply. @throws CodedError `operation.cancelled` at the end of the input */
  ask(question: string): Promise<string>
  /** Like `ask`, but for an invite, which may span several lines. */
  askInvite(question: string): Promise<string>
  tell(text: string): Promise<void>
}

/** Exchanges a three-word code for the full invite at the inviting machine. @throws CodedError `enrol.*`, `input.invalid` */
export type InviteWordsResolver = (words: string) => Promise<string>

/** Facts about the machine and the given flags, which determine the questions and their defaults. */
interface Known {
  readonly forWords: InviteWordsResolver
  readonly interfaces: readonly ProposedInterface[]
  /** A battery suggests a laptop, which may be used on untrusted networks. */
  readonly hasBattery: boolean
  readonly runsNoCommands?: boolean
  readonly isListenSet: boolean
  readonly isLendSet: boolean
}

interface Answers {
  /** The invite with which to join a mesh, or `undefined` to create a new mesh. */
  readonly invite: string | undefined
  /** The interfaces on which the node listens. If empty, the node is reachable only from this machine. */
  readonly on: readonly string[]
  readonly lend: boolean | undefined
}

export async function askSetupQuestions(person: UserPrompter, known: Known): Promise<Answers> {
  const invite = await askForInvite(person, WORDS_OR_ENTER, known.forWords)
  const on = known.isListenSet ? [] : await askForInterfaces(person, known)
  const question = known.runsNoCommands
    ? 'May they read and write the files of your account here, and reach its ports?'
    : 'May they run commands here, with all that your account may do?'
  const lend = known.isLendSet ? undefined : await askYesOrNo(person, question, false)
  return { invite, on, lend }
}

const WORDS_OR_ENTER = 'Three words from another machine of yours, or Enter to begin a new mesh: '

/** Asks for three words or a full invite. @returns `undefined` if the answer is empty. */
export async function askForInvite(
  person: UserPrompter,
  question: string,
  forWords: InviteWordsResolver,
): Promise<string | undefined> {
  for (;;) {
    const text = await person.askInvite(question)
    if (text === '') return undefined
    if (findInvitesInText(text).length > 0) return text
    try {
      return await forWords(text)
    } catch (thrown) {
      if (!(thrown instanceof CodedError) || !/^(enrol|input)\./.test(thrown.code)) throw thrown
      await person.tell(`This did not work: ${thrown.message}.\n`)
      if (thrown.code !== 'input.invalid') await person.tell(`To solve this, ${thrown.hint}.\n`)
    }
  }
}

/** Asks on which interfaces to listen. Public ones are a last resort. A laptop is offered overlays first, because its LAN may be untrusted. */
async function askForInterfaces(
  person: UserPrompter,
  { interfaces, hasBattery }: Known,
): Promise<readonly string[]> {
  const overlays = interfaces.filter(({ isOverlay }) => isOverlay)
  const open = interfaces.filter(({ isPublic }) => isPublic)
  const own = (hasBattery && overlays.length > 0 ? overlays : interfaces).filter(({ isPublic }) => !isPublic)
  if (interfaces.length === 0) {
    await person.tell('This machine has no network at present, so no other machine can reach it.\n')
    return []
  }
  if (open.length > 0) await person.tell(`Everybody on the internet can reach ${named(open)}.\n`)
  const proposed = own.length > 0 ? own : open
  const isUsual = own.length > 0 && (!hasBattery || overlays.length > 0)
  const question = `May your other machines reach this one on ${named(proposed)}?`
  return (await askYesOrNo(person, question, isUsual)) ? proposed.map(({ name }) => name) : []
}

const named = (interfaces: readonly ProposedInterface[]): string =>
  interfaces
    .map(
      ({ name, address, alsoPublic }) =>
        `${name} (${address}${alsoPublic ? `, and the public ${alsoPublic}` : ''})`,
    )
    .join(' and ')

export async function askYesOrNo(person: UserPrompter, question: string, usual: boolean): Promise<boolean> {
  for (;;) {
    const text = await person.ask(`${question} ${usual ? '[Y/n]' : '[y/N]'} `)
    if (text === '') return usual
    const value = onOffKind.read({ y: 'yes', n: 'no' }[text.toLowerCase()] ?? text)
    if (!(value instanceof Refused)) return value
    await person.tell(`Type y for yes or n for no, or press Enter for ${usual ? 'yes' : 'no'}.\n`)
  }
}
