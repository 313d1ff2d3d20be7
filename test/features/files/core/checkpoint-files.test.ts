import { expect, test } from 'vitest'
import { LIMITS, Random } from '../../../../src/base/index.ts'
import {
  type CheckpointFile,
  type CheckpointForm,
  type CheckpointHistory,
  type CheckpointMoment,
  checkpointHistorySchema,
  judgeCheckpoints,
} from '../../../../src/features/files/core/index.ts'

type Write =
  | number
  | {
      size: number
      form?: CheckpointForm
      open?: 'writes' | 'appends'
      isNew?: true
      wasOpen?: boolean
      isBeforeSignal?: true
      hasBlankBlock?: () => boolean
    }

/** A command that writes into `ck`, and the polls of its worker. */
class Training {
  private readonly files = new Map<string, Omit<CheckpointFile, 'now'> & { open?: 'writes' | 'appends' }>()
  private histories: ReadonlyMap<string, CheckpointHistory> = new Map()
  private nowMs = 1e6

  write(files: Record<string, Write | 'deleted'>) {
    for (const [name, given] of Object.entries(files)) {
      const path = `ck/${name}`
      const old = this.files.get(path)
      this.files.delete(path)
      if (given === 'deleted') continue
      const { form, isNew, ...rest } =
        typeof given === 'number' ? ({ size: given } as Exclude<Write, number>) : given
      const mtimeMs = ++this.nowMs
      const bornMs = (!isNew && old?.bornMs) || mtimeMs
      this.files.set(path, { ...rest, path, mtimeMs, bornMs, ino: bornMs, form: () => form })
    }
    return this
  }

  wait(ms: number) {
    this.nowMs += ms
    return this
  }

  /** @param isFetched the submitter is on. */
  poll(afterMs: number = LIMITS.checkpointSettledMs, isFetched = true) {
    this.nowMs += afterMs
    const { histories, incomplete } = this.judge('running')
    const isSent = (path: string) => isFetched && !incomplete.includes(path)
    this.histories = new Map(
      [...histories].map(([path, one]) => [path, isSent(path) ? { ...one, stored: 'this' } : one]),
    )
    return this
  }

  /** The verdict as text: `-` marks what is incomplete, `?` what is unproven, and `+` what is retained. */
  at(moment: CheckpointMoment, afterMs = 0) {
    this.nowMs += afterMs
    const { incomplete, unproven, retained } = this.judge(moment)
    return Object.entries({ '-': incomplete, '?': unproven, '+': retained })
      .flatMap(([mark, paths]) => paths.map((path) => mark + path.slice('ck/'.length)).sort())
      .join(' ')
  }

  private judge(moment: CheckpointMoment) {
    const files = [...this.files.values()].map(({ open, ...file }) => {
      const idleMs = this.nowMs - file.mtimeMs
      return { ...file, ...(moment === 'running' && { now: { idleMs, ageMs: idleMs, open } }) }
    })
    const gone = new Set([...this.histories.keys()].filter((path) => !this.files.has(path)))
    return judgeCheckpoints({ moment, below: 'ck', files, histories: this.histories, gone })
  }
}

const first = (files: Record<string, Write>) => new Training().write(files)
const saved = (files: Record<string, Write>) => first(files).poll()
const zip = (size: number) => ({ size, form: 'terminated' }) as const
const renamed = (size: number): Write => ({ size, form: 'terminated', isNew: true })
const open = (size: number): Write => ({ size, open: 'writes' })

test.for<[string, () => Training, exited: string, killed: string]>([
  ['a shorter version', () => saved({ a: 100 }).write({ a: 99 }), '-a', '-a'],
  ['the same size in place', () => saved({ a: 100 }).write({ a: 100 }), '-a', '-a'],
  ['the next of a series at its full size', () => saved({ e1: 100 }).write({ e2: 100 }), '-e2', '-e2'],
  ['a longer version in place', () => saved({ a: 100 }).write({ a: 200 }), '-a', '-a'],
  ['a longer archive in place', () => saved({ a: zip(1e6) }).write({ a: zip(2e6) }), '-a', ''],
  ['a longer archive, renamed into place', () => saved({ a: zip(9) }).write({ a: renamed(2e6) }), '', ''],
  [
    'the same size, renamed into place',
    () => saved({ a: 100 }).write({ a: { size: 100, isNew: true } }),
    '',
    '',
  ],
  ['a version that a poll saw closed', () => saved({ a: 100 }).write({ a: 120 }).poll(1), '-a', '-a'],
  ['a version that a poll saw settled', () => saved({ a: 100 }).write({ a: 120 }).poll(), '', ''],
  [
    'a version that was open for long',
    () =>
      saved({ a: 100 })
        .write({ a: open(120) })
        .poll(1e7),
    '-a',
    '-a',
  ],
  [
    'saves that are too quick to be fetched',
    () => saved({ a: 100 }).write({ a: 100 }).poll(1).write({ a: 100 }),
    '-a',
    '-a',
  ],
  ['such saves from the start', () => first({ a: 100 }).poll(1).write({ a: 100 }), '?a', '?a'],
  ['half of such a save', () => first({ a: 100 }).poll(1).write({ a: 50 }), '-a', '-a'],
  ['an archive of nearly the same size', () => saved({ a: zip(1e6) }).write({ a: zip(1e6 - 64) }), '-a', ''],
  ['an archive of the same size', () => saved({ a: zip(1e6) }).write({ a: zip(1e6) }), '', ''],
  [
    'an archive that an exception has closed',
    () => saved({ a: zip(1e6) }).write({ a: zip(5e5) }),
    '-a',
    '-a',
  ],
  [
    'a smaller file with its whole syntax',
    () => saved({ a: 100 }).write({ a: { size: 9, form: 'whole' } }),
    '',
    '',
  ],
  ['a shorter note beside a model', () => saved({ a: 1e6, n: 20 }).write({ a: zip(1e6), n: 19 }), '', ''],
  ['a first save', () => first({ a: 100 }), '', '?a'],
  ['a first save that a poll saw open', () => first({ a: 9, b: open(50) }).poll(1), '-a -b', '-a -b'],
  [
    'one that has grown since',
    () =>
      first({ a: open(50) })
        .poll(1)
        .write({ a: 70 }),
    '-a',
    '-a',
  ],
  [
    'a first archive that a poll saw open',
    () =>
      first({ a: open(50) })
        .poll(1)
        .write({ a: zip(70) }),
    '-a',
    '',
  ],
  ['a first save that is cut', () => first({ a: zip(9), b: { size: 9, form: 'cut' } }), '-a -b', '-a -b'],
  ['a first save that is empty', () => first({ a: open(0) }).poll(1e7), '-a', '-a'],
  ['a first save with a flag', () => first({ a: zip(9), began: 0 }), '-began', '-began'],
  ['a first save with a marker', () => first({ a: zip(9), DONE: 0 }), '', ''],
  [
    'a save after one that was never fetched',
    () => first({ a: 100 }).poll(1e5, false).write({ a: 100 }),
    '?a',
    '?a',
  ],
  ['half a save right after another', () => first({ e1: 100, e2: 50 }), '-e2', '-e2'],
  ['half a folder right after another', () => first({ 's1/a': 9, 's1/b': 9, 's2/a': 9 }), '-s2/a', '-s2/a'],
  ['the first of two shards', () => saved({ f1: 9, f2: 9 }).write({ f1: zip(9) }), '-f1', '-f1'],
  [
    'the second of two shards, cut',
    () => saved({ 's1/f1': 9, 's1/f2': 9 }).write({ 's2/f1': 9, 's2/f2': 4 }),
    '-s2/f1 -s2/f2',
    '-s2/f1 -s2/f2',
  ],
  ['a smaller save of another seed', () => saved({ seed1: 100 }).write({ seed2: zip(9) }), '', ''],
  [
    'a save without the best model and the settings',
    () => saved({ vocab: 9, last: 9, best: 9 }).write({ last: zip(9) }),
    '',
    '',
  ],
  [
    'a save without the next file of a numbered series',
    () => saved({ last: zip(900), epoch2: zip(900), samples_2: 50 }).write({ last: renamed(900) }),
    '',
    '',
  ],
  [
    'a save with half of that file',
    () => saved({ last: zip(900), epoch2: zip(900) }).write({ last: renamed(900), epoch3: zip(9) }),
    '-epoch3',
    '-epoch3',
  ],
  [
    'a note that points to the missing file',
    () => saved({ latest: 9, epoch2: 1e6 }).write({ latest: renamed(9) }),
    '-latest',
    '-latest',
  ],
  [
    'a save without a numbered file that every save rewrites',
    () =>
      saved({ a: 9, state_0: 9 })
        .write({ a: 9, state_0: 9 })
        .poll()
        .write({ a: renamed(9) }),
    '-a',
    '-a',
  ],
  ['a temporary file', () => saved({ a: 100 }).write({ a: zip(100), 'a.tmp': 50 }), '', ''],
  [
    'logs',
    () =>
      saved({ 'a.csv': 100, b: 5 })
        .write({ 'a.csv': 9, b: { size: 9, open: 'appends' } })
        .poll(),
    '',
    '',
  ],
  ['a deletion before the next save', () => saved({ e1: 100 }).write({ e1: 'deleted' }).poll(), '+e1', '+e1'],
  ['a deletion after it', () => saved({ e1: 100 }).write({ e2: zip(100), e1: 'deleted' }), '', ''],
  [
    'a save over one that the submitter has missed',
    () => saved({ a: 9, b: 9 }).write({ a: 9, b: 9 }).poll(1e5, false).write({ a: 4 }),
    '-a -b',
    '-a -b',
  ],
])('after an exit and after a kill: %s', ([, train, exited, killed]) => {
  expect([train().at('exited'), train().at('killed'), train().at('succeeded')]).toEqual([exited, killed, ''])
})

test('saves that are too quick to be complete: an end between two files gives the stored pair, or none', () => {
  const [model, optimizer] = [{ model: renamed(900) }, { optimizer: renamed(900) }]
  const quickly = (training: Training) => training.write(model).write(optimizer).poll(4000).write(model)
  const later = (training: Training) => quickly(training).write(optimizer).wait(4000).write(model)
  for (const train of [quickly, later]) {
    const stored = () => train(saved({ model: 900, optimizer: 900 }))
    expect(stored().at('exited')).toBe('-model -optimizer')
    expect(stored().poll().at('running')).toBe('-model -optimizer')
    expect(train(new Training()).at('exited')).toBe('-model -optimizer')
    expect(stored().write(optimizer).at('exited')).toBe('')
    expect(stored().poll(1).write(optimizer).poll().at('running')).toBe('')
  }
})

test('a handler of the signal that ends cleanly has finished its save in place, unless that is shorter', () => {
  expect([100, 200, 50].map((a) => saved({ a: 100 }).write({ a }).at('handled'))).toEqual(['', '', '-a'])
})

test('a handler that writes other files proves no rewrite in place from before the signal', () => {
  const handled = saved({ a: 1e6 }).write({ a: { size: 1e6, isBeforeSignal: true }, state: 2 })
  expect(handled.at('handled')).toBe('-a -state')
})

test('new metadata counts only with the file before it', () => {
  const torn = () => saved({ a: 1e6 }).write({ a: { size: 5e5, isBeforeSignal: true } })
  expect(torn().write({ state: 2 }).at('handled')).toBe('-a -state')
  expect(torn().write({ rescue: 1e6, state: 2 }).at('handled')).toBe('-a')
})

test('two saves between two polls are told apart by the order of the last complete one', () => {
  const twice = (size: number) =>
    saved({ a: size, b: size }).write({ a: size, b: size }).wait(2000).write({ a: size })
  expect(twice(900).poll().at('running')).toBe('-a -b')
  expect(twice(900).write({ b: 900 }).poll().at('running')).toBe('')
  // Ranks write large shards at the same time, and finish in any order.
  expect(twice(1e9).poll().at('running')).toBe('')
})

test('no half of a first save is left that was overwritten before anybody fetched it', () => {
  const unfetched = () => first({ a: 9, b: 9, 'epoch-1': 9 }).poll(undefined, false)
  for (const a of [4, 9]) expect(unfetched().write({ a }).at('killed')).toBe('-a -b')
})

test('a save that was overwritten before its acknowledgement is not mixed with the one before', () => {
  const offered = () => saved({ a: 9, b: 9 }).write({ a: 9, b: 9 }).poll(undefined, false)
  expect(offered().write({ a: 9 }).at('killed')).toBe('-a -b')
  expect(offered().write({ a: 9 }).poll(1).at('running')).toBe('-a -b')
  expect(offered().poll().write({ a: 9 }).at('killed')).toBe('-a')
})

test('a stored save stays if the command deletes its successor before that has arrived', () => {
  const unsent = saved({ e1: 9 }).write({ e1: 'deleted', e2: 9 }).poll(undefined, false)
  expect(unsent.write({ e2: 'deleted', e3: 9 }).at('lost')).toBe('-e3 +e1 +e2')
})

test('a version that was only offered does not count as stored', () => {
  expect(checkpointHistorySchema.parse({ stored: 'offered', isLog: true })).toEqual({ isLog: true })
})

test('the exit of a handler proves no file that was open at the signal, but its format may', () => {
  const at = (before: Write, a: Write) => saved({ a: before }).write({ a }).at('handled')
  expect(at(100, { size: 100, wasOpen: true })).toBe('-a')
  expect(at(100, { size: 200, wasOpen: true, form: 'whole' })).toBe('')
  expect([1e6, 1e6 - 64].map((size) => at(zip(1e6), { size, wasOpen: true, form: 'terminated' }))).toEqual([
    '',
    '-a',
  ])
})

test('a first save that the last poll saw open counts if it was closed at the signal', () => {
  expect(
    first({ a: open(50) })
      .poll(1)
      .write({ a: { size: 100, wasOpen: false } })
      .at('handled'),
  ).toBe('')
})

test('a file that the command never closes does not take the first save with it', () => {
  const logging = () => first({ progress: open(50) }).poll(5000)
  expect(logging().write({ a: 100 }).at('handled')).toBe('?progress')
  expect(
    logging()
      .poll(LIMITS.checkpointWriteMsMax)
      .write({ progress: open(60) })
      .at('handled'),
  ).toBe('?progress')
})

test('a renamed file waits for the one that is still temporary', () => {
  const save = {
    'm.npy': { size: 400, form: 'whole', isNew: true },
    'm.h5.tmp': { size: 800 },
  } as const
  expect(saved({ 'm.npy': 400, 'm.h5': 800 }).write(save).at('exited')).toContain('-m.npy')
})

test.each([
  ['renamed into place', { ...zip(9), isNew: true }, false, ''],
  ['of an unknown format and the old size', { size: 900, isNew: true }, false, ''],
  ['of an unknown format and another size', { size: 4096, isNew: true }, false, '-a'],
  ['with a block of zeros', { ...zip(9), isNew: true }, true, '-a'],
  ['rewritten in place', zip(9), false, '-a'],
] as const)(
  'after a power cut, a save counts only if it has reached the disk: %s',
  (_, file, isBlank, verdict) => {
    const training = saved({ a: 'form' in file ? zip(9) : 900 })
    expect(training.write({ a: { ...file, hasBlankBlock: () => isBlank } }).at('lost')).toBe(verdict)
  },
)

test('a running command: a doubt holds a closed file back only until its next save, or for ten minutes', () => {
  for (const files of [{ a: 100 }, { b: 100, a: 50 }]) {
    const doubted = () => saved({ a: 100, b: 100 }).write(files).poll()
    expect(doubted().at('running')).toContain('-a')
    expect(doubted().at('running', LIMITS.checkpointWriteMsMax)).toBe('')
    expect(doubted().write(files).poll().at('running')).toBe('')
  }
})

test('a running command: a first save waits for its open file, but not for one that was open before', () => {
  expect(first({ a: 9, b: open(5) }).at('running', 1e5)).toBe('-a -b')
  expect(
    first({ b: open(5) })
      .wait(5000)
      .write({ a: 9 })
      .at('running', 1e5),
  ).toBe('-b')
})

test('a running command: a file does not wait for the next one of a numbered series', () => {
  expect(saved({ last: 9, epoch2: 9 }).write({ last: 9 }).poll().at('running')).toBe('')
})

test('a running command: a file waits for the rest of its save, but not for the next one or a log', () => {
  expect(
    saved({ a: 9, b: 9 })
      .write({ a: 9, b: open(5) })
      .poll(1e5)
      .at('running'),
  ).toBe('-a -b')
  expect(
    saved({ e1: 9 })
      .write({ e2: 9 })
      .poll(9000)
      .write({ e3: open(5), 'a.log': 1 })
      .poll(1000)
      .at('running'),
  ).toBe('-a.log -e3')
})

/** Each step writes samples of any size, and then the state from which the command would go on. */
function trainWithSamples(random: Random) {
  const pick = (all: number[]) => all[random.integer(0, all.length - 1)] as number
  const training = new Training()
  const names = ['sample-N.png', 'eN.txt', 'images/N.png', 'eN.json', 'score.txt'].filter(
    () => random.integer(0, 1) === 1,
  )
  const [scale, stateBytes] = [pick([10, 1e5]), pick([2, 5000, 1e7])]
  const state = { size: stateBytes, isNew: true, form: stateBytes > 5000 ? 'terminated' : 'whole' } as const
  const [steps, pauseMs] = [random.integer(1, 12), pick([1000, 4000, 30_000])]
  const step = (at: number, more: object) => {
    for (const name of names) {
      const form = name.endsWith('.json') ? 'whole' : undefined
      training.write({
        [name.replace('N', `${at}`)]: {
          size: name === 'score.txt' ? random.integer(3, 9) : random.integer(scale, 2 * scale),
          form,
          ...more,
        },
      })
    }
  }
  for (let at = 1; at < steps; at++) {
    step(at, { isBeforeSignal: true })
    training.write({ last: { ...state, isBeforeSignal: true } }).poll(pauseMs)
  }
  step(steps, { isBeforeSignal: true })
  return training.write({ last: state })
}

test('a save counts only with all the samples before it, and that of a handler always counts', () => {
  for (let seed = 1; seed <= 500; seed++) {
    const training = trainWithSamples(new Random(seed))
    expect(training.at('handled'), `seed ${seed}`).toBe('')
    for (const moment of ['killed', 'exited', 'running'] as const) {
      const verdict = training.at(moment, moment === 'running' ? LIMITS.checkpointSettledMs : 0)
      if (verdict.includes('-')) expect(verdict, `seed ${seed}, ${moment}`).toContain('-last')
    }
  }
})

test('a best model in an unknown format counts once the next checkpoint has followed it', () => {
  const training = saved({ best: 5000, 'step-1/model': zip(9000) }).write({
    best: 4000,
    'step-2/model': zip(9000),
  })
  expect([training.at('killed'), training.at('exited')]).toEqual(['', ''])
})

test('a running command: a log or database that stays open counts when it rests, and only with its journal', () => {
  const training = first({ 'a.csv': open(10), 'm.db': open(10), 'm.db-wal': open(10) })
  expect(training.at('running', LIMITS.checkpointSettledMs)).toBe('')
  expect(training.write({ 'm.db-wal': open(20) }).at('running')).toBe('-m.db -m.db-wal')
})
