import { expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { proposeListenInterfaces } from '../../../src/cli/setup/proposed-interfaces.ts'
import { askSetupQuestions, type UserPrompter } from '../../../src/cli/setup/questions.ts'
import type { OwnInterface } from '../../../src/net/interfaces/index.ts'

/** A person who gives these answers, one after the other. */
function person(...answers: readonly string[]): UserPrompter & { readonly heard: string[] } {
  const heard: string[] = []
  const left = [...answers]
  const ask = async (question: string): Promise<string> => {
    heard.push(question)
    const answer = left.shift()
    return answer ?? expect.fail(`nobody answers: ${heard.join('\n')}`)
  }
  return { heard, ask, askInvite: ask, tell: async (text) => void heard.push(text) }
}

const LAN = { name: 'enp3s0', address: '192.168.1.5', isOverlay: false, isPublic: false }
const TAILNET = { name: 'tailscale0', address: '100.71.2.9', isOverlay: true, isPublic: false }
const OPEN = { name: 'eth0', address: '203.0.113.7', isOverlay: false, isPublic: true }
const forWords = async (words: string): Promise<string> => {
  if (words === 'tiger maple canoe') return 'populi1.AAAA'
  throw new CodedError('enrol.words_wrong')
}
const known = {
  forWords,
  interfaces: [LAN, TAILNET],
  hasBattery: false,
  isListenSet: false,
  isLendSet: false,
}

test('Enter three times: a new mesh that the other machines reach and that runs nothing for them', async () => {
  const one = person('', '', '')
  expect(await askSetupQuestions(one, known)).toEqual({
    invite: undefined,
    on: ['enp3s0', 'tailscale0'],
    lend: false,
  })
  expect(one.heard).toEqual([
    'Three words from another machine of yours, or Enter to begin a new mesh: ',
    'May your other machines reach this one on enp3s0 (192.168.1.5) and tailscale0 (100.71.2.9)? [Y/n] ',
    'May they run commands here, with all that your account may do? [y/N] ',
  ])
})

test('an answer that is not understood is asked again, with an example', async () => {
  const one = person('tiger maple canal', 'tiger maple canoe', 'perhaps', 'NO', 'Y')
  expect(await askSetupQuestions(one, known)).toEqual({ invite: 'populi1.AAAA', on: [], lend: true })
  expect(one.heard).toContain(
    'This did not work: the machine that answered does not show these three words.\n',
  )
  expect(one.heard).toContain('Type y for yes or n for no, or press Enter for yes.\n')
})

test('an invite is accepted instead of the words', async () => {
  expect(await askSetupQuestions(person('populi1.BBBB', '', ''), known)).toMatchObject({
    invite: 'populi1.BBBB',
  })
})

test.each([
  [
    'with others, only those are proposed',
    [OPEN, LAN, TAILNET],
    '',
    'enp3s0 (192.168.1.5) and tailscale0 (100.71.2.9)? [Y/n] ',
    ['enp3s0', 'tailscale0'],
  ],
  ['with nothing else, it needs a clear yes', [OPEN], '', 'eth0 (203.0.113.7)? [y/N] ', []],
  ['with nothing else and a yes', [OPEN], 'y', 'eth0 (203.0.113.7)? [y/N] ', ['eth0']],
] as const)('a public address: %s', async (_, interfaces, answer, question, on) => {
  const one = person('', answer, '')
  expect(await askSetupQuestions(one, { ...known, interfaces })).toMatchObject({ on })
  expect(one.heard[1]).toBe('Everybody on the internet can reach eth0 (203.0.113.7).\n')
  expect(one.heard[2]).toBe(`May your other machines reach this one on ${question}`)
})

test('what options have said is not asked, and neither is an address where there is none', async () => {
  const set = { ...known, isListenSet: true, isLendSet: true }
  expect(await askSetupQuestions(person(''), set)).toEqual({ invite: undefined, on: [], lend: undefined })
  expect(await askSetupQuestions(person('', ''), { ...known, interfaces: [] })).toMatchObject({ on: [] })
})

test('a laptop offers its overlay; without one, it needs a clear yes', async () => {
  const laptop = { ...known, hasBattery: true }
  const one = person('', '', '')
  expect(await askSetupQuestions(one, laptop)).toMatchObject({ on: ['tailscale0'] })
  expect(one.heard[1]).toBe('May your other machines reach this one on tailscale0 (100.71.2.9)? [Y/n] ')
  expect(await askSetupQuestions(person('', '', ''), { ...laptop, interfaces: [LAN] })).toMatchObject({
    on: [],
  })
  expect(await askSetupQuestions(person('', 'y', ''), { ...laptop, interfaces: [LAN] })).toMatchObject({
    on: ['enp3s0'],
  })
})

test('network cards, overlays and the way to the internet are proposed, and no bridges of containers', () => {
  const own = (name: string, kind: OwnInterface['kind'], isDefault: boolean, ...addresses: string[]) => ({
    name,
    kind,
    isDefault,
    addresses,
  })
  const found = proposeListenInterfaces([
    own('lo', 'loopback', false, '127.0.0.1'),
    own('enp3s0', 'hardware', true, '2001:db8::5', '192.168.1.5'),
    own('docker0', 'containers', false, '172.17.0.1'),
    own('vm-tap', 'other', false, '10.1.1.1'),
    own('tailscale0', 'overlay', false, '100.71.2.9'),
    own('eth0', 'other', true, '203.0.113.7'),
  ])
  expect(found).toEqual([{ ...LAN, alsoPublic: '2001:db8::5' }, TAILNET, OPEN])
})
