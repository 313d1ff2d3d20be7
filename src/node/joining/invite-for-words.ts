/** Exchanges three words for an invite, on the joining machine (docs/decisions/0051-three-words.md). */

import { randomBytes } from 'node:crypto'
import {
  CodedError,
  invalidInput,
  isErrorWithCode,
  LIMITS,
  SystemClock,
  silentLogger,
} from '../../base/index.ts'
import type { SettingsContributor } from '../../base/values/index.ts'
import { ROUTES } from '../../contract/index.ts'
import { browseMdnsService } from '../../mdns/index.ts'
import {
  type JoinWords,
  parseJoinWords,
  SCALAR_BYTES,
  SESSION_BYTES,
  WordExchangeInitiator,
} from '../../words/index.ts'
import { type ConfigFlags, loadConfig } from '../config/index.ts'
import {
  createSystemBackOff,
  decryptAesGcm,
  type FacadeTarget,
  listFacadeTargets,
  postJoinRequest,
  refuseIfEnrolled,
  withBackOff,
  ZERO_NONCE_GCM_PARAMS,
} from '../identity/index.ts'
import { JOIN_MDNS_SERVICE_TYPE, listOwnIpv4Addresses, parseJoinAddress } from './words-places.ts'

const BOUNDS = {
  attemptMsMax: LIMITS.wordsAttemptMsMax,
  // Twice the invite's size limit, to allow for base64 encoding and the surrounding JSON.
  answerBytesMax: 2 * LIMITS.wordsInviteBytesMax,
}

interface WordsOptions {
  /** The data directory of the joining node. */
  readonly dataDir: string
  /** The data directory is already enrolled; the caller only wants to know which mesh the words are for. */
  readonly isMember?: true
  /** The three words as the user entered them. */
  readonly words: string
  /** The machine that shows the words: `HOST`, `HOST:PORT` or a URL. Default: search the local networks. */
  readonly at?: string | undefined
  /** The flags of the command, which may name a proxy. */
  readonly settings?: ConfigFlags | undefined
}

/** @throws CodedError `store.exists`, `input.invalid`, `enrol.words_wrong`, `enrol.words_void`, `enrol.words_unanswered`, `enrol.rate_limited` */
export async function exchangeWordsForInvite(
  { dataDir, isMember, words: typed, at, settings: flags = {} }: WordsOptions,
  features: readonly SettingsContributor[] = [],
): Promise<string> {
  const words = parseJoinWords(typed)
  if (!isMember) await refuseIfEnrolled(dataDir, new SystemClock().wall())
  if (at === undefined) return inviteFromNetwork(words, listOwnIpv4Addresses())
  const url = parseJoinAddress(at)
  if (url === undefined)
    throw invalidInput(
      '--at',
      at,
      'the address of the machine that shows the words, such as 192.168.1.5 or nas.lan:9847',
    )
  const failures: unknown[] = []
  const { proxy } = loadConfig({ dataDir, env: process.env, flags, features })
  // Try the routes sequentially, because the inviting machine counts each exchange as one guess of the words.
  for (const target of listFacadeTargets(url, proxy)) {
    try {
      return await inviteFrom(target, words, new AbortController().signal)
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown
      failures.push(thrown)
    }
  }
  throw unansweredBy(failures, `at ${url}`)
}

/**
 * Runs the key exchange with one machine. This side sends its proof first, so an impostor can test one guess of the words, but cannot
 * forge an invite that this side accepts.
 */
async function inviteFrom(target: FacadeTarget, words: JoinWords, signal: AbortSignal): Promise<string> {
  const typed = new WordExchangeInitiator(words, {
    session: randomBytes(SESSION_BYTES),
    scalar: randomBytes(SCALAR_BYTES),
  })
  const opening = { version: 1 as const, session: typed.session, share: typed.share }
  const backOff = createSystemBackOff()
  const { share } = await withBackOff(
    () => postJoinRequest(target, ROUTES.words, opening, signal, BOUNDS),
    backOff,
    signal,
  )
  const { proof, sealKey } = typed.confirm(share)
  const { sealed } = await withBackOff(
    () => postJoinRequest(target, ROUTES.wordsProof, { ...opening, proof }, signal, BOUNDS),
    backOff,
    signal,
  )
  const invite = decryptAesGcm(sealed, sealKey, ZERO_NONCE_GCM_PARAMS)?.toString()
  if (invite === undefined) throw new CodedError('enrol.words_wrong')
  return invite
}

/** Finds inviting machines by mDNS and tries the words with each, because the first responder could be anybody on the network. */
async function inviteFromNetwork(words: JoinWords, addresses: readonly string[]): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  const others = new AbortController()
  const tried = new Set<string>()
  const failures: unknown[] = []
  let isOver = addresses.length === 0
  const settle = (): void => {
    if (isOver && failures.length === tried.size) reject(bestOf(failures))
  }
  const stop = await browseMdnsService(
    JOIN_MDNS_SERVICE_TYPE,
    addresses,
    ({ address, port }) => {
      const url = `http://${address}:${port}`
      if (tried.has(url) || tried.size === LIMITS.wordsAnswersMax) return
      tried.add(url)
      inviteFrom({ url, proxy: undefined }, words, others.signal).then(resolve, (thrown: unknown) => {
        failures.push(thrown)
        settle()
      })
    },
    silentLogger,
  )
  const timer = setTimeout(() => {
    isOver = true
    settle()
  }, LIMITS.wordsSearchMsMax)
  settle()
  try {
    return await promise
  } finally {
    clearTimeout(timer)
    stop()
    others.abort()
  }
}

/** Picks the most informative error: a refusal ranks above an unreachable machine. */
const bestOf = (failures: readonly unknown[]): unknown =>
  unansweredBy(failures, 'on the networks of this machine') ??
  failures.find((one) => isErrorWithCode(one, 'enrol.words_void')) ??
  failures.find((one) => !isUnreachable(one))

/** Builds the `enrol.words_unanswered` error if no machine was reachable. Otherwise returns `undefined`. */
function unansweredBy(failures: readonly unknown[], where: string): CodedError | undefined {
  if (!failures.every(isUnreachable)) return undefined
  const reasons = failures.map((one) => one.details.reason)
  const reason = reasons.length === 0 ? 'nobody answered the search' : reasons.join('; ')
  return new CodedError('enrol.words_unanswered', { where, reason })
}

const isUnreachable = (thrown: unknown): thrown is CodedError => isErrorWithCode(thrown, 'enrol.unreachable')
