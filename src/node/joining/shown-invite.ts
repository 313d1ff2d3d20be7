/**
 * The inviting side of joining by three words (docs/decisions/0051-three-words.md). Only while the words are valid, the node answers
 * discovery queries and gives the invite to a machine that proves that it knows the words.
 */

import { randomBytes, randomInt } from 'node:crypto'
import type { AuthorityStateMachine } from '../../authority/index.ts'
import {
  type BootMs,
  bootMs,
  type Clock,
  CodedError,
  LIMITS,
  type Logger,
  type PeerId,
  type UnixMs,
  unixMs,
} from '../../base/index.ts'
import type {
  WordsExchangeProof,
  WordsExchangeReply,
  WordsExchangeStart,
  WordsInvite,
} from '../../contract/index.ts'
import type { JoinCodeHandler } from '../../http/index.ts'
import type { answerMdnsQueries } from '../../mdns/index.ts'
import { generateJoinWords, SCALAR_BYTES, WordExchangeResponder } from '../../words/index.ts'
import type { JoinCodeRequest, JoinCodeView } from '../control/views/words-view.ts'
import { encryptAesGcm, parseInvite, ZERO_NONCE_GCM_PARAMS } from '../identity/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { ExpulsionEnforcer } from './expulsion-duties.ts'
import { formatJoinAddresses, JOIN_MDNS_SERVICE_TYPE, listMdnsEndpoints } from './words-places.ts'

/** How often to check whether the three words are still valid. Discovery queries may be answered for this long after they are not. */
const POLL_MS = 1000
const NAME_BYTES = 8

interface ShownInviteInit {
  readonly clock: Clock
  readonly scheduler: Scheduler
  /** The URLs of this node's HTTP server. */
  readonly urls: () => readonly string[]
  /** The state of an invite that this node created. @throws CodedError `enrol.invite_malformed` */
  readonly inviteState: (invite: string) => InviteState
  readonly answerSearches: typeof answerMdnsQueries
  readonly logger: Logger
}

interface Shown {
  readonly invite: string
  readonly words: WordExchangeResponder
  readonly until: BootMs
  readonly untilUnixMs: UnixMs
  /** How many times new words were generated for this invite after too many guesses. */
  readonly replaced: number
}

export class WordInviteServer implements JoinCodeHandler {
  private readonly init: ShownInviteInit
  /** The latest invite. Only one invite has words at a time, because a joining machine cannot say which invite its words are for. */
  private shown: Shown | undefined
  private stopDiscovery: () => void = () => undefined

  constructor(init: ShownInviteInit) {
    this.init = init
  }

  /** @throws CodedError `enrol.invite_malformed` */
  async show({ invite, isNew }: JoinCodeRequest): Promise<JoinCodeView> {
    const { clock, inviteState, urls } = this.init
    const { expiresUnixMs } = inviteState(invite)
    const none = { words: undefined, joined: undefined, expiresUnixMs, addresses: [] }
    if (isNew) {
      if (formatJoinAddresses(urls()).length === 0) return { ...none, ended: 'unreachable' }
      const validMs = Math.min(LIMITS.wordsValidMs, expiresUnixMs - clock.wall())
      const [until, untilUnixMs] = [bootMs(clock.now() + validMs), unixMs(clock.wall() + validMs)]
      await this.open({ invite, until, untilUnixMs, replaced: 0 })
    }
    const { shown } = this
    if (shown?.invite !== invite) return { ...none, ended: 'replaced' }
    const isRenewed = this.endOf(shown) === 'guessed' && shown.replaced < LIMITS.wordsReplacedMax
    return this.view(isRenewed ? await this.open({ ...shown, replaced: shown.replaced + 1 }) : shown)
  }

  begin({ session, share }: WordsExchangeStart, remoteAddress: string): WordsExchangeReply {
    const answer = this.valid().words.begin({ session, share }, randomBytes(SCALAR_BYTES))
    this.init.logger.info({ remoteAddress }, 'a machine tries three words')
    return { version: 1, share: answer }
  }

  confirm({ session, share, proof }: WordsExchangeProof, remoteAddress: string): WordsInvite {
    const { logger } = this.init
    const { words, invite } = this.valid()
    try {
      const key = words.confirm({ session, share, proof })
      logger.info({ remoteAddress }, 'a machine that knows the three words got the invite')
      return { version: 1, sealed: encryptAesGcm(Buffer.from(invite), key, ZERO_NONCE_GCM_PARAMS) }
    } catch (thrown) {
      logger.warn({ remoteAddress }, 'a machine tried wrong words')
      throw thrown
    }
  }

  stop(): void {
    this.shown = undefined
    this.stopDiscovery()
  }

  /** Chooses new words and answers discovery queries while the words are valid. */
  private async open(about: Omit<Shown, 'words'>): Promise<Shown> {
    const { urls, answerSearches, scheduler, logger } = this.init
    this.stopDiscovery()
    const shown = {
      ...about,
      words: new WordExchangeResponder(generateJoinWords((below) => randomInt(below))),
    }
    this.shown = shown
    const name = randomBytes(NAME_BYTES).toString('hex')
    const stopAnswers = await answerSearches(
      { type: JOIN_MDNS_SERVICE_TYPE, name, places: listMdnsEndpoints(urls()) },
      logger,
    )
    if (this.shown !== shown) {
      stopAnswers()
      return shown
    }
    const stopPolls = scheduler.every(POLL_MS, () => {
      if (this.shown !== shown || this.endOf(shown) !== undefined) end()
    })
    const end = (): void => {
      stopPolls()
      stopAnswers()
    }
    this.stopDiscovery = end
    return shown
  }

  private view(shown: Shown): JoinCodeView {
    const ended = this.endOf(shown)
    return {
      words: ended === undefined ? shown.words.words : undefined,
      ended,
      joined: this.init.inviteState(shown.invite).usedBy,
      expiresUnixMs: shown.untilUnixMs,
      addresses: formatJoinAddresses(this.init.urls()),
    }
  }

  /** Why the three words are no longer valid, or `undefined` if they still are. */
  private endOf({ invite, until, words }: Shown): JoinCodeView['ended'] {
    const { clock, inviteState } = this.init
    const { usedBy, expiresUnixMs } = inviteState(invite)
    if (usedBy !== undefined) return 'joined'
    if (clock.now() >= until || clock.wall() >= expiresUnixMs) return 'expired'
    return words.isVoid ? 'guessed' : undefined
  }

  /** @throws CodedError `enrol.words_void` */
  private valid(): Shown {
    const { shown } = this
    if (shown === undefined || this.endOf(shown) !== undefined) throw new CodedError('enrol.words_void')
    return shown
  }
}

interface Known {
  readonly self: PeerId
  readonly machine: AuthorityStateMachine
  readonly registry: Pick<MemberRegistry, 'nameOf'>
  readonly expulsions: Pick<ExpulsionEnforcer, 'hasEnded'>
}

interface InviteState {
  readonly expiresUnixMs: UnixMs
  /** The machine that joined with the invite. */
  readonly usedBy: string | undefined
}

/** The state of an invite that this node created. @throws CodedError `enrol.invite_malformed` */
export function readInviteState(invite: string, { self, machine, registry, expulsions }: Known): InviteState {
  const { inviteId, expiresUnixMs } = parseInvite(invite)
  // An invite that has not been replicated to this follower yet counts as unused.
  const peer = machine.invite(inviteId)?.usedBy
  // After an expulsion, the leader consumes all open invites in its own name. Report those as expired.
  if (peer === self || expulsions.hasEnded(inviteId)) return { expiresUnixMs: unixMs(0), usedBy: undefined }
  return { expiresUnixMs, usedBy: peer && registry.nameOf(peer) }
}
