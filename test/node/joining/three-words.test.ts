/**
 * Three words between two machines over HTTP on loopback, and a neighbour who guesses, repeats what he has heard, or pretends to be the other machine. He
 * uses the messages of the product.
 */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { LIMITS, type UnixMs, unixMs } from '../../../src/base/index.ts'
import { ROUTES } from '../../../src/contract/index.ts'
import { createFacade, type Facade } from '../../../src/http/index.ts'
import { exchangeWordsForInvite } from '../../../src/node/joining/invite-for-words.ts'
import { WordInviteServer } from '../../../src/node/joining/shown-invite.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'
import { parseJoinWords, WordExchangeInitiator } from '../../../src/words/index.ts'
import { ANSWER, LogCapture, TestClock } from '../../http/support/fixtures.ts'

const INVITE = 'populi9.an-invite-of-any-form'
const HOUR = 3_600_000

let dataDir: string
const facades: Facade[] = []
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'populi-words-'))
})
afterEach(async () => {
  rmSync(dataDir, { recursive: true })
  await Promise.all(facades.splice(0).map((facade) => facade.close()))
})

/** A machine that shows words. */
async function desk(urls = ['http://192.168.1.4:9847', 'http://127.0.0.1:9847']) {
  const clock = new TestClock()
  const logger = new LogCapture()
  const invite: { expiresUnixMs: UnixMs; usedBy: string | undefined } = {
    expiresUnixMs: unixMs(HOUR),
    usedBy: undefined,
  }
  const searched: string[] = []
  const shown = new WordInviteServer({
    clock,
    scheduler: new SystemScheduler(),
    urls: () => urls,
    inviteState: () => invite,
    answerSearches: async ({ name }) => {
      searched.push(name)
      return () => void searched.splice(searched.indexOf(name), 1)
    },
    logger,
  })
  const facade = createFacade({ enrol: async () => ANSWER, words: shown, clock, logger })
  await facade.listen({ host: '127.0.0.1', port: 0 })
  facades.push(facade)
  const at = new URL(facade.urls()[0] ?? '').host
  const show = (isNew: boolean, text = INVITE) => shown.show({ invite: text, isNew })
  /** What a machine gets that has these words. */
  const typed = (words = '') => exchangeWordsForInvite({ dataDir, words, at })
  const post = async (route: { path: string }, body: unknown) => {
    const answer = await fetch(`http://${at}${route.path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
    return { status: answer.status, body: await answer.json() }
  }
  return { clock, logger, invite, searched, shown, at, show, typed, post }
}

const WRONG = 'zoo zoo zoo'
const code = (name: string) => expect.objectContaining({ code: name })

test('the right words get the invite, and the node answers searches only while they are valid', async () => {
  const { show, typed, searched, invite, clock, shown } = await desk()
  await expect(typed(WRONG)).rejects.toEqual(code('enrol.words_void'))
  expect(searched).toEqual([])
  const view = await show(true)
  expect(view).toMatchObject({ ended: undefined, addresses: ['192.168.1.4'] })
  expect(searched).toHaveLength(1)
  expect(await typed(view.words)).toBe(INVITE)
  expect(await typed(view.words?.toUpperCase())).toBe(INVITE)
  invite.usedBy = 'laptop'
  expect(await show(false)).toMatchObject({ words: undefined, ended: 'joined', joined: 'laptop' })
  await expect(typed(view.words)).rejects.toEqual(code('enrol.words_void'))
  await expect.poll(() => searched).toEqual([])
  invite.usedBy = undefined
  const later = await show(true)
  clock.bootMs += LIMITS.wordsValidMs
  expect(await show(false)).toMatchObject({ words: undefined, ended: 'expired' })
  await expect(typed(later.words)).rejects.toEqual(code('enrol.words_void'))
  shown.stop()
})

test('a neighbour who guesses: the words are void, a terminal gets new ones, and in the end none', async () => {
  const { show, typed, logger, clock, shown } = await desk()
  let { words } = await show(true)
  for (let set = 0; set <= LIMITS.wordsReplacedMax; set += 1) {
    for (let guess = 0; guess < LIMITS.wordsGuessesMax; guess += 1)
      await expect(typed(WRONG)).rejects.toEqual(code('enrol.words_wrong'))
    await expect(typed(words)).rejects.toEqual(code('enrol.words_void'))
    const next = await show(false)
    expect(next.words === undefined).toBe(set === LIMITS.wordsReplacedMax)
    if (next.words !== undefined) expect(await typed(next.words)).toBe(INVITE)
    expect(next.words).not.toBe(words)
    words = next.words
    clock.bootMs += 60_000
  }
  expect((await show(false)).ended).toBe('guessed')
  expect(logger.lines.join()).toContain('a machine tried wrong words')
  shown.stop()
})

test('a neighbour who repeats what he has heard gets what he has heard, and no other exchange', async () => {
  const { show, post, shown } = await desk()
  const { words = '' } = await show(true)
  const one = new WordExchangeInitiator(parseJoinWords(words), {
    session: new Uint8Array(16).fill(1),
    scalar: new Uint8Array(32).fill(2),
  })
  const opening = { version: 1 as const, session: one.session, share: one.share }
  const begin = z.encode(ROUTES.words.request, opening)
  const answer = await post(ROUTES.words, begin)
  const { share } = ROUTES.words.answer.parse(answer.body)
  const proof = z.encode(ROUTES.wordsProof.request, { ...opening, proof: one.confirm(share).proof })
  const sealed = await post(ROUTES.wordsProof, proof)
  expect(sealed.status).toBe(200)
  expect(JSON.stringify(sealed.body)).not.toContain('populi9')
  expect([await post(ROUTES.words, begin), await post(ROUTES.wordsProof, proof)]).toEqual([answer, sealed])
  await show(true)
  await post(ROUTES.words, begin)
  expect(await post(ROUTES.wordsProof, proof)).toMatchObject({
    status: 401,
    body: { error: { code: 'enrol.words_wrong' } },
  })
  shown.stop()
})

test('a neighbour who pretends to be the other machine gets no proof that he could pass on', async () => {
  const [real, neighbour] = [await desk(), await desk()]
  const { words = '' } = await real.show(true)
  await neighbour.show(true)
  await expect(neighbour.typed(words)).rejects.toEqual(code('enrol.words_wrong'))
  expect(await real.typed(words)).toBe(INVITE)
  real.shown.stop()
  neighbour.shown.stop()
})

test('one address cannot send requests without end', async () => {
  const { show, post, shown } = await desk()
  await show(true)
  const answers = []
  for (let count = 0; count <= LIMITS.wordsRequestsPerMinuteMax; count += 1)
    answers.push((await post(ROUTES.words, {})).status)
  expect(answers.at(-2)).toBe(400)
  expect(answers.at(-1)).toBe(429)
  shown.stop()
})

test('a node has words for its newest invite, and none where no other machine reaches it', async () => {
  const { show, typed, shown } = await desk()
  const { words } = await show(true)
  const newer = await show(true, 'populi9.another')
  expect(await show(false)).toMatchObject({ words: undefined, ended: 'replaced' })
  expect(await typed(newer.words)).toBe('populi9.another')
  await expect(typed(words)).rejects.toEqual(code('enrol.words_wrong'))
  shown.stop()
  const alone = await desk(['http://127.0.0.1:9847'])
  expect(await alone.show(true)).toMatchObject({ words: undefined, ended: 'unreachable' })
})

test('an address that is none is refused, and a machine that does not answer is named', async () => {
  await expect(exchangeWordsForInvite({ dataDir, words: WRONG, at: 'not an address' })).rejects.toEqual(
    code('input.invalid'),
  )
  const silent = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  const at = `127.0.0.1:${Object(silent.address()).port}`
  await expect(exchangeWordsForInvite({ dataDir, words: WRONG, at })).rejects.toThrow(
    `no machine that shows three words answered at http://${at}`,
  )
  silent.close()
})
