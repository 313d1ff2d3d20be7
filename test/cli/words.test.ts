/** Three words on the command line, on both machines. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import type { CliDeps } from '../../src/cli/index.ts'
import type { JoinCodeView } from '../../src/node/control/index.ts'
import { FakeControl, INVITE } from '../node/control/fake-control.ts'
import { WORDS } from '../node/control/fake-words.ts'
import { calling, cli } from './support.ts'

const TERMINAL = { columns: 200, isStdinTerminal: true }
const over = (fields: Partial<JoinCodeView>): JoinCodeView => ({ ...WORDS, words: undefined, ...fields })
const unanswered = new CodedError('enrol.words_unanswered', { where: 'here', reason: 'silence' })

/** A machine that joins. @param refusals of the machines that are asked for an invite. */
function joining(refusals: readonly CodedError[] = []) {
  const left = [...refusals]
  const inviteForWords = vi.fn<CliDeps['inviteForWords']>(async () => {
    const refusal = left.shift()
    if (refusal !== undefined) throw refusal
    return INVITE.invite
  })
  const joined = { nodeId: 'laptop', scopeId: 's', peerId: 'p', role: 'admin' as const, dataDir: '/d' }
  const join = vi.fn<CliDeps['join']>(async () => joined)
  return { deps: { inviteForWords, join }, inviteForWords, join }
}

test('on a terminal, `invite` shows three words and waits until the machine has joined', async () => {
  const control = new FakeControl()
  control.shownWords.next.push(WORDS, WORDS, over({ ended: 'joined', joined: 'laptop' }))
  const { code, out, err } = await cli(['invite'], { control, ...TERMINAL })
  expect([code, out]).toEqual([0, `${INVITE.invite}\n`])
  expect(err).toContain('\n\n  tiger maple canoe\n\nIf it asks for an address, type 192.168.1.4.\n')
  expect(err).toMatch(/laptop has joined\.\n$/)
  const { invite } = INVITE
  expect(control.shownWords.asked).toEqual([
    { invite, isNew: true },
    { invite, isNew: false },
    { invite, isNew: false },
  ])
})

test('words that were spoilt are replaced on the terminal', async () => {
  const control = new FakeControl()
  control.shownWords.next.push(WORDS, { ...WORDS, words: 'zoo zone zero' }, over({ ended: 'guessed' }))
  const { err } = await cli(['invite'], { control, ...TERMINAL })
  expect(err).toContain('Wrong words were tried 5 times. These are valid now:\n\n  zoo zone zero\n')
  expect(err).toContain('Use the long invite.\n')
})

test.each([
  ['expired', 'The three words have expired. `populi invite` shows new ones.\n'],
  ['replaced', 'a newer invite has words of its own. The long invite is still valid.\n'],
] as const)('words that are %s end the waiting', async (ended, words) => {
  const control = new FakeControl()
  control.shownWords.next.push(WORDS, over({ ended }))
  expect((await cli(['invite'], { control, ...TERMINAL })).err).toContain(words)
})

test('Ctrl-C ends only the waiting', async () => {
  const control = new FakeControl()
  control.pause = () => new Promise(() => undefined)
  const call = calling(['invite'], { control, ...TERMINAL })
  await expect.poll(call.err).toContain('Waiting for that machine.')
  call.interrupt()
  expect((await call.ended).code).toBe(0)
})

test.each([
  ['standard input is no terminal', { columns: 200 }, ['invite']],
  ['--json', TERMINAL, ['invite', '--json']],
])('%s: no words, and nobody waits', async (_, setup, argv) => {
  const control = new FakeControl()
  expect((await cli(argv, { control, ...setup })).err).not.toContain('three words')
  expect(control.shownWords.asked).toEqual([])
})

test.each([
  [['join', 'tiger maple canoe'], []],
  [['join', 'Tiger', 'maple,', 'canoe'], []],
  [['join', '-'], ['tiger maple canoe\n']],
  [['up', '--join', 'tiger maple canoe'], []],
  [['up', '--join', '-'], ['tiger maple canoe\n']],
])('%j joins with three words', async (argv, stdin) => {
  const { deps, inviteForWords, join } = joining()
  const { code } = await cli([...argv, '--at', '10.0.0.2', '--data-dir', '/d'], { deps, stdin })
  expect(code).toBe(0)
  expect(inviteForWords).toHaveBeenCalledExactlyOnceWith({
    ...(argv[0] === 'up' && { settings: {} }),
    dataDir: '/d',
    words: expect.stringMatching(/^tiger maple,? canoe\s?$/i),
    at: '10.0.0.2',
  })
  expect(join).toHaveBeenCalledWith(expect.objectContaining({ invite: INVITE.invite }))
})

test('a file with the name of three words is still a file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-words-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'tiger maple canoe'), 'populi1.AAAA')
  const { deps, inviteForWords, join: joined } = joining()
  await cli(['up', '--join', 'tiger maple canoe'], { deps, cwd: folder })
  expect(inviteForWords).not.toHaveBeenCalled()
  expect(joined).toHaveBeenCalledWith(expect.objectContaining({ invite: 'populi1.AAAA' }))
})

test('when no machine answers, a person is asked for its address, and a script gets the error', async () => {
  const person = joining([
    unanswered,
    new CodedError('input.invalid', { field: '--at', got: '?', accepts: 'x' }),
  ])
  const typed = { ...TERMINAL, stdin: ['?\n', '10.0.0.2\n'] }
  expect((await cli(['join', 'tiger maple canoe'], { deps: person.deps, ...typed })).code).toBe(0)
  expect(person.inviteForWords.mock.calls.map(([{ at }]) => at)).toEqual([undefined, '?', '10.0.0.2'])
  const script = joining([unanswered])
  const { code, err } = await cli(['join', 'tiger maple canoe'], { deps: script.deps })
  expect(code).toBe(5)
  expect(err).toContain('name its address here with --at ADDRESS')
  expect(script.join).not.toHaveBeenCalled()
})
