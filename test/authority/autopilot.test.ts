import { describe, expect, it } from 'vitest'
import {
  type AutopilotInput,
  type AutopilotOptions,
  planVoters,
  type VoterPlan,
} from '../../src/authority/index.ts'
import { bootMs, LIMITS, type PeerId } from '../../src/base/index.ts'

const OPTIONS: AutopilotOptions = { stabilizationMs: 100, deadVoterDelayMs: 1000, shrinkDelayMs: 10_000 }
const NOW = 100_000

type Peer = AutopilotInput['peers'][number]

/** A machine that has long been connected and caught up, unless `about` says otherwise. */
function machine(name: string, about: Partial<Peer> = {}): Peer {
  return {
    peer: peer(name),
    name,
    policy: 'auto',
    isWitness: false,
    kind: 'desktop',
    isConnected: true,
    connectionSince: bootMs(0),
    caughtUpSince: bootMs(0),
    farSince: undefined,
    ...about,
  }
}

const peer = (name: string): PeerId => `peer-${name}` as PeerId
const list = (names: string): PeerId[] => [...names].map(peer)
const away = (name: string, forMs: number, about: Partial<Peer> = {}): Peer =>
  machine(name, {
    isConnected: false,
    connectionSince: bootMs(NOW - forMs),
    caughtUpSince: undefined,
    ...about,
  })
const never = (name: string): Peer => machine(name, { policy: 'never' })
const always = (name: string): Peer => machine(name, { policy: 'always' })

/** `a` leads. Each letter is a machine. */
function view(voters: string, learners: string, peers: readonly Peer[], self = 'a'): AutopilotInput {
  return { self: peer(self), voters: list(voters), learners: list(learners), isPending: false, peers }
}

/** The plan as text: `abc + d` for voters and learners. */
function plan(given: AutopilotInput): string {
  return short(planVoters(given, bootMs(NOW), OPTIONS))
}

function short(made: VoterPlan): string {
  const messages = (peers: readonly PeerId[]) => peers.map((one) => one.slice('peer-'.length)).join('')
  switch (made.type) {
    case 'change':
      return `${messages(made.voters)} + ${messages(made.learners)}`
    case 'transfer':
      return `transfer to ${messages([made.to])}`
    case 'none':
      return 'none'
  }
}

const abc = [machine('a'), machine('b'), machine('c')]
const abcde = [...abc, machine('d'), machine('e')]

describe('machines that join', () => {
  it('become learners as soon as they are connected, caught up or not', () => {
    expect(plan(view('a', '', [machine('a'), machine('b', { caughtUpSince: undefined })]))).toBe('a + b')
    expect(plan(view('a', '', [machine('a'), away('b', 5)]))).toBe('none')
  })

  it('become learners even if they are never to vote', () => {
    expect(plan(view('a', '', [machine('a'), never('b')]))).toBe('a + b')
  })

  it('a second machine does not vote, because two voters stop when either is away', () => {
    expect(plan(view('a', 'b', [machine('a'), machine('b')]))).toBe('none')
  })

  it('with the third machine, two are promoted in one joint change', () => {
    expect(plan(view('a', 'bc', abc))).toBe('abc + ')
  })

  it('three voters become five, never four or six', () => {
    const abcdef = [...abcde, machine('f')]
    expect(plan(view('abc', 'd', abcde.slice(0, 4)))).toBe('none')
    expect(plan(view('abc', 'de', abcde))).toBe('abcde + ')
    expect(plan(view('abcde', 'f', abcdef))).toBe('none')
    expect(plan(view('abcde', 'fg', [...abcdef, machine('g')]))).toBe('none')
  })

  it('are promoted only when both have been connected and caught up for a while', () => {
    const fresh = bootMs(NOW - 99)
    const stable = bootMs(NOW - 100)
    const withC = (about: Partial<Peer>) => view('a', 'bc', [...abc.slice(0, 2), machine('c', about)])
    expect(plan(withC({ connectionSince: fresh }))).toBe('none')
    expect(plan(withC({ caughtUpSince: fresh }))).toBe('none')
    expect(plan(withC({ caughtUpSince: undefined }))).toBe('none')
    expect(plan(withC({ connectionSince: stable, caughtUpSince: stable }))).toBe('abc + ')
    expect(planVoters(withC({ caughtUpSince: undefined }), bootMs(NOW), OPTIONS)).toMatchObject({
      waitingFor: 'c to catch up',
    })
  })

  it('are not promoted before they are learners, because the group would have to wait for them', () => {
    expect(plan(view('a', '', abc))).toBe('a + bc')
  })

  it('the longest connected ones vote; on a tie the peer id decides', () => {
    const since = (name: string, at: number) => machine(name, { connectionSince: bootMs(at) })
    expect(plan(view('a', 'bcd', [machine('a'), since('b', 30), since('c', 10), since('d', 20)]))).toBe(
      'acd + b',
    )
    expect(plan(view('a', 'dcb', [machine('d'), machine('c'), machine('b'), machine('a')]))).toBe('abc + d')
  })

  it('beyond the limit some get no log, and a learner that is away for long makes room', () => {
    const names = Array.from({ length: LIMITS.raftLearnersMax + 1 }, (_, at) => String(at).padStart(3, '0'))
    const peers = [machine('a'), ...names.map((name) => never(name))]
    const learners = names.slice(1).map(peer)
    const full: AutopilotInput = { ...view('a', '', peers), learners }
    expect(plan(full)).toBe('none')
    const absent = peers.map((one) =>
      one.name === names[1] ? away(one.name, 2000, { policy: 'never' }) : one,
    )
    const made = planVoters({ ...full, peers: absent }, bootMs(NOW), OPTIONS)
    expect(made).toMatchObject({ type: 'change', voters: [peer('a')] })
    const changed = made.type === 'change' ? made.learners : []
    expect(changed).toContain(peer('000'))
    expect(changed).not.toContain(peer('001'))
    expect(changed).toHaveLength(LIMITS.raftLearnersMax)
  })

  it('a machine that is no longer admitted gets no log', () => {
    expect(plan(view('a', 'bz', [machine('a'), machine('b')]))).toBe('a + b')
  })
})

describe('voters that are away', () => {
  const withC = (forMs: number, ...more: Peer[]) => [machine('a'), machine('b'), away('c', forMs), ...more]

  it('one that is away for a moment keeps its vote, even if a learner could take it', () => {
    expect(plan(view('abc', 'd', withC(999, machine('d'))))).toBe('none')
  })

  it('after the delay a learner replaces it in one joint change, and it stays a learner', () => {
    expect(plan(view('abc', 'd', withC(1000, machine('d'))))).toBe('abd + c')
  })

  it('when it comes back it gets a vote only if there is room', () => {
    const abcd = [...abc, machine('d')]
    expect(plan(view('abd', 'c', abcd))).toBe('none')
    expect(plan(view('abd', 'ce', [...abcd, machine('e')]))).toBe('abcde + ')
  })

  it('a learner that is not stable, or is never to vote, does not replace it', () => {
    expect(plan(view('abc', 'd', withC(5000, machine('d', { caughtUpSince: undefined }))))).toBe('none')
    expect(plan(view('abc', 'd', withC(5000, never('d'))))).toBe('none')
  })

  it('without a replacement it keeps its vote until the long delay has passed; then one machine decides alone', () => {
    expect(plan(view('abc', '', withC(9999)))).toBe('none')
    expect(plan(view('abc', '', withC(10_000)))).toBe('a + bc')
  })

  it('the group does not shrink while one of the remaining machines is not healthy', () => {
    const four = [...abc, machine('d', { caughtUpSince: undefined }), away('e', 20_000)]
    expect(plan(view('abcde', '', four))).toBe('abc + de')
    const two = [
      machine('a'),
      machine('b', { caughtUpSince: undefined }),
      machine('c'),
      away('d', 500),
      away('e', 20_000),
    ]
    expect(plan(view('abcde', '', two))).toBe('none')
  })

  it('five voters of which one is gone for long become three; the removed ones are learners', () => {
    expect(plan(view('abcde', '', [...abcde.slice(0, 4), away('e', 10_000)]))).toBe('abc + de')
  })

  it('five voters of which two are gone: the only learner replaces one, the other keeps its vote', () => {
    const peers = [...abc, away('d', 3000), away('e', 2000), machine('f')]
    expect(plan(view('abcde', 'f', peers))).toBe('abcef + d')
  })

  it('nothing is changed without a majority of the present voters and of the new ones', () => {
    expect(
      plan(view('abc', 'de', [machine('a'), away('b', 5000), away('c', 5000), machine('d'), machine('e')])),
    ).toBe('none')
    const lagging = { caughtUpSince: undefined }
    const peers = [machine('a'), machine('b', lagging), machine('c', lagging), machine('d', lagging)]
    expect(planVoters(view('abc', '', peers), bootMs(NOW), OPTIONS)).toMatchObject({
      type: 'none',
      waitingFor: 'more than half of the voters to be connected and caught up',
    })
  })

  it('one that is no longer admitted is replaced at once', () => {
    expect(plan(view('abz', 'd', [machine('a'), machine('b'), machine('d')]))).toBe('abd + ')
    expect(plan(view('abz', '', [machine('a'), machine('b')]))).toBe('a + b')
  })
})

describe('the policies of the owner', () => {
  it('always: replaces a voter with `auto`, but not the leader', () => {
    expect(plan(view('abc', 'd', [...abc, always('d')]))).toBe('abd + c')
    expect(plan(view('abc', 'd', [...abc, always('d')], 'c'))).toBe('acd + b')
  })

  it('a machine far away votes only while there are too few near ones', () => {
    const far = (name: string, forMs = 1000): Peer => machine(name, { farSince: bootMs(NOW - forMs) })
    expect(plan(view('a', 'bc', [machine('a'), machine('b'), far('c')]))).toBe('abc + ')
    expect(plan(view('a', 'bcd', [machine('a'), far('b'), machine('c'), machine('d')]))).toBe('acd + b')
    expect(plan(view('abc', 'd', [machine('a'), machine('b'), far('c'), machine('d')]))).toBe('abd + c')
    // A path that is slow for a moment moves no vote, and two far machines do not take turns.
    expect(plan(view('abc', 'd', [machine('a'), machine('b'), far('c', 900), machine('d')]))).toBe('none')
    expect(plan(view('abc', 'd', [machine('a'), machine('b'), far('c'), far('d')]))).toBe('none')
    expect(
      plan(view('abc', 'd', [machine('a'), machine('b'), { ...far('c'), policy: 'always' }, machine('d')])),
    ).toBe('none')
  })

  it('always on more machines than there are places: the present voters keep their votes', () => {
    const five = ['a', 'b', 'c', 'd', 'e', 'f'].map(always)
    expect(plan(view('abcde', 'f', five))).toBe('none')
  })

  it('always on one of two machines: it decides alone', () => {
    expect(plan(view('a', 'b', [machine('a'), always('b')]))).toBe('b + a')
  })

  it('always on both of two machines: an even group is refused, and the owner is told why', () => {
    const given = view('a', 'b', [always('a'), always('b')])
    expect(plan(given)).toBe('none')
    expect(planVoters(given, bootMs(NOW), OPTIONS).truth).toBe(
      'a is the only voter: while it is away, no node can get a lease; both machines are set to vote, but two voters cannot decide when either is away, so only one votes: add a third machine or a witness',
    )
  })

  it('a witness gets a vote like a machine with `always`', () => {
    const witness = machine('w', { isWitness: true })
    expect(plan(view('abc', 'w', [...abc, witness]))).toBe('abw + c')
    expect(plan(view('a', 'bw', [machine('a'), machine('b'), witness]))).toBe('abw + ')
  })

  it('never: the machine is replaced without delay, or the group shrinks', () => {
    expect(plan(view('abc', 'd', [machine('a'), machine('b'), never('c'), machine('d')]))).toBe('abd + c')
    expect(plan(view('abc', '', [machine('a'), machine('b'), never('c')]))).toBe('a + bc')
  })

  it('never at the leader: it first hands over to a voter that stays, and then loses its vote', () => {
    const peers = [never('a'), machine('b'), machine('c'), machine('d')]
    expect(plan(view('abc', 'd', peers))).toBe('transfer to b')
    expect(plan(view('abc', 'd', peers, 'b'))).toBe('bcd + a')
  })

  it('never at the only voter: another machine replaces it in one change, which the old leader completes', () => {
    expect(plan(view('a', 'b', [never('a'), machine('b')]))).toBe('b + a')
  })

  it('never at every machine: the only voter keeps its vote, because the group needs one', () => {
    expect(plan(view('a', 'b', [never('a'), never('b')]))).toBe('none')
  })
})

describe('laptops', () => {
  const laptop = (name: string): Peer => machine(name, { kind: 'laptop' })
  const asleep = (name: string, forMs: number): Peer => away(name, forMs, { kind: 'laptop' })
  const other = (name: string): Peer => machine(name, { kind: 'other' })
  const truth = (given: AutopilotInput) => planVoters(given, bootMs(NOW), OPTIONS).truth
  const household = [laptop('a'), machine('b'), laptop('c')]

  it('2 machines: the only vote moves from a laptop to a desktop when that is stable, and stays there', () => {
    expect(plan(view('a', 'b', [laptop('a'), machine('b', { caughtUpSince: bootMs(NOW - 99) })]))).toBe(
      'none',
    )
    expect(plan(view('a', 'b', [laptop('a'), machine('b')]))).toBe('b + a')
    expect(plan(view('b', 'a', [laptop('a'), machine('b')], 'b'))).toBe('none')
  })

  it('3 voters, two of them laptops: the desktop leads and then votes alone, also while a laptop sleeps', () => {
    expect(plan(view('abc', '', household))).toBe('transfer to b')
    expect(plan(view('abc', '', household, 'b'))).toBe('b + ac')
    expect(plan(view('abc', '', [laptop('a'), machine('b'), asleep('c', 5000)], 'b'))).toBe('b + ac')
  })

  it('3 voters: the leader waits for an absent machine that it does not know, because it may be a desktop', () => {
    const unknown = (forMs: number) => [machine('a'), laptop('b'), away('c', forMs, { kind: 'other' })]
    expect(plan(view('abc', '', unknown(5)))).toBe('none')
    expect(plan(view('abc', '', unknown(9999)))).toBe('none')
    expect(plan(view('abc', '', unknown(10_000)))).toBe('a + bc')
    expect(plan(view('a', 'bc', unknown(5)))).toBe('none')
  })

  it('3 voters: two laptops keep their votes while the desktop is off', () => {
    for (const forMs of [5, 9999])
      expect(plan(view('abc', '', [laptop('a'), away('b', forMs), laptop('c')]))).toBe('none')
    expect(plan(view('abc', '', [laptop('a'), away('b', 10_000), laptop('c')]))).toBe('a + bc')
  })

  it('2 desktops: a laptop is the third voter, and keeps its vote over night unless another one is awake', () => {
    const night = [machine('a'), machine('b'), asleep('c', 9999)]
    expect(plan(view('abc', '', night))).toBe('none')
    expect(plan(view('abc', 'd', [...night, laptop('d')]))).toBe('abd + c')
  })

  it('2 desktops: one that is off keeps its vote until the long delay has passed, although a laptop is free', () => {
    const withB = (forMs: number) => [machine('a'), away('b', forMs), laptop('c'), laptop('d')]
    expect(plan(view('abc', 'd', withB(9999)))).toBe('none')
    expect(plan(view('abc', 'd', withB(10_000)))).toBe('a + bcd')
  })

  it('3 desktops: a laptop votes while one of them is off', () => {
    expect(plan(view('abc', 'd', [machine('a'), machine('b'), away('c', 1000), laptop('d')]))).toBe('abd + c')
    expect(plan(view('abd', 'c', [...abc, laptop('d')]))).toBe('abc + d')
  })

  it('a far desktop comes before a near laptop, because a travelling laptop sees every desktop as far', () => {
    expect(plan(view('a', 'b', [laptop('a'), machine('b', { farSince: bootMs(0) })]))).toBe('b + a')
  })

  it('a rented machine or a witness takes no votes from laptops, but counts beside a desktop', () => {
    const witness = machine('c', { kind: 'other', isWitness: true })
    expect(plan(view('a', 'b', [laptop('a'), other('b')]))).toBe('none')
    expect(plan(view('a', 'bc', [laptop('a'), laptop('b'), other('c')]))).toBe('abc + ')
    expect(plan(view('a', 'bc', [laptop('a'), laptop('b'), witness]))).toBe('abc + ')
    expect(plan(view('a', 'bcde', [machine('a'), laptop('b'), witness, laptop('d'), laptop('e')]))).toBe(
      'abc + de',
    )
  })

  it('a desktop with `never` takes no votes from laptops', () => {
    expect(plan(view('a', 'b', [laptop('a'), never('b')]))).toBe('none')
  })

  it('the owner is told why one machine votes alone, and where the vote will move', () => {
    expect(truth(view('b', 'ac', household, 'b'))).toBe(
      'b is the only voter: while it is away, no node can get a lease; a, c do not vote, because the mesh would stop while they sleep: for three voters, add a machine that stays awake or a witness',
    )
    expect(truth(view('a', 'b', [laptop('a'), away('b', 5)]))).toBe(
      'a is the only voter: while it is away, no node can get a lease; it may sleep, so the vote moves to b as soon as that machine is connected and up to date',
    )
  })
})

describe('the plan', () => {
  it('waits for a change that is under way', () => {
    expect(planVoters({ ...view('a', 'bc', abc), isPending: true }, bootMs(NOW), OPTIONS)).toMatchObject({
      type: 'none',
      waitingFor: 'the current change of voters to finish',
    })
  })

  it('corrects an even or oversized group', () => {
    expect(plan(view('ab', '', [machine('a'), machine('b')]))).toBe('a + b')
    expect(plan(view('abcd', '', abcde.slice(0, 4)))).toBe('abc + d')
    const seven = [...abcde, machine('f'), machine('g')]
    expect(plan(view('abcdefg', '', seven))).toBe('abcde + fg')
  })

  it('gives its reasons', () => {
    const why = (given: AutopilotInput) => {
      const made = planVoters(given, bootMs(NOW), OPTIONS)
      return made.type === 'none' ? undefined : made.why
    }
    expect(why(view('a', 'bc', abc))).toBe('b, c can vote')
    expect(why(view('abc', 'd', [machine('a'), machine('b'), away('c', 61_000), machine('d')]))).toBe(
      'd can vote; c has been unreachable for 61 s',
    )
    expect(why(view('a', '', abc.slice(0, 2)))).toBe('b starts to follow the log')
    expect(why(view('a', 'z', [machine('a')]))).toBe(
      'a machine that has left the mesh stops following the log',
    )
    expect(why(view('abc', '', [never('a'), machine('b'), machine('c')]))).toBe(
      'this machine gives up its vote, so b becomes the leader',
    )
  })

  it('says how many machines may be away', () => {
    const truth = (given: AutopilotInput) => planVoters(given, bootMs(NOW), OPTIONS).truth
    const alone = 'a is the only voter: while it is away, no node can get a lease'
    expect(truth(view('a', '', [machine('a')]))).toBe(
      `${alone}; with two more machines, there would be three voters`,
    )
    expect(truth(view('a', 'b', [machine('a'), machine('b')]))).toBe(
      `${alone}; a second voter would not help, because two voters cannot decide when either is away: add a third machine or a witness`,
    )
    expect(truth(view('a', 'bc', abc))).toBe(
      `${alone}; there will be three voters as soon as two other machines are connected and up to date`,
    )
    expect(truth(view('abc', '', abc))).toBe('there are 3 voters: 1 of them may be away')
    expect(truth(view('abc', '', [machine('a'), machine('b'), away('c', 5)]))).toBe(
      'there are 3 voters, and c is away: no other may be away',
    )
    expect(truth(view('abcde', '', [...abcde.slice(0, 4), away('e', 5)]))).toBe(
      'there are 5 voters, and e is away: 1 more may be away',
    )
  })
})
