/** Laptop and keeper crash, or get SIGTERM, just before and just after each write and each message of one hand-over. */
import { describe, expect, test } from 'vitest'
import { HandOverScene, type Moment, SIDES, type Side, TASK } from './hand-over-scene.ts'

interface Story {
  readonly name: string
  readonly lends: boolean
  /** The user cancels the task before the first offer, or this many ms after it. A refusal takes 5 ms to arrive. */
  readonly cancels?: 'at once' | number
  /** The journal that has the task in a run without a fault. */
  readonly journal: Side | undefined
  /** Steps that this run must have, in this order. */
  readonly steps: readonly string[]
}

const [MARKER, TAKE, VERDICT] = [
  'notebook writes the note',
  'notebook sends keeper.take',
  'nas writes the verdict',
]
const WITHDRAW = ['notebook sends keeper.withdraw', 'nas answers keeper.withdraw']
const TAKEN = [MARKER, TAKE, 'nas writes the task', VERDICT, 'nas answers keeper.take']
const REFUSED = [
  MARKER,
  TAKE,
  VERDICT,
  'nas answers keeper.take',
  'notebook writes the task',
  'notebook removes the note',
]

const STORIES: readonly Story[] = [
  {
    name: 'taken',
    lends: true,
    journal: 'nas',
    steps: [...TAKEN, MARKER, 'nas answers keeper.report', MARKER],
  },
  { name: 'refused', lends: false, journal: 'notebook', steps: REFUSED },
  {
    name: 'withdrawn before the offer',
    lends: true,
    cancels: 'at once',
    journal: undefined,
    steps: [MARKER, MARKER, 'notebook sends keeper.withdraw', VERDICT, 'nas answers keeper.withdraw', MARKER],
  },
  {
    name: 'withdrawn while it is taken',
    lends: true,
    cancels: 1,
    journal: 'nas',
    steps: [...TAKEN, ...WITHDRAW, MARKER],
  },
  {
    name: 'withdrawn while it is refused',
    lends: false,
    cancels: 1,
    journal: undefined,
    steps: [MARKER, TAKE, MARKER, 'nas answers keeper.take', MARKER],
  },
  {
    name: 'withdrawn as the refusal arrives',
    lends: false,
    cancels: 4.5,
    journal: 'notebook',
    steps: [MARKER, TAKE, VERDICT, MARKER, 'notebook writes the task', 'notebook removes the note'],
  },
]

interface Strike {
  readonly step: number
  readonly moment: Moment
  readonly side: Side
  readonly how: 'crash' | 'stop'
}

/** Plays the story until nothing is open, and checks what holds wherever the fault strikes. */
async function play({ lends, cancels }: Story, strike?: Strike): Promise<HandOverScene> {
  const scene = await HandOverScene.start()
  const { mesh } = scene
  const told = { added: false, withdrawn: false, struck: false }
  const withdraw = async (): Promise<void> => {
    if (await scene.at('notebook').withdraw(TASK)) told.withdrawn = true
  }
  scene.lends = lends
  scene.onStep = (step, moment) => {
    if (step !== strike?.step || moment !== strike.moment) return
    told.struck = true
    scene[strike.how](strike.side)
  }
  void scene.add(cancels ? { argv: ['forever'] } : {}).then(async () => {
    told.added = true
    if (cancels === 'at once') await withdraw()
    else if (cancels) mesh.get('notebook').time.after(cancels, () => void withdraw())
    scene.sync()
  })
  await mesh.time.run(300)
  // The verdict must not change with this.
  scene.lends = !lends
  const isOver = (): boolean => {
    // The user repeats a cancel that was not acknowledged.
    if (cancels && !told.withdrawn) for (const side of SIDES) scene.submission(side)?.cancel()
    const isOpen = SIDES.some((side) => !mesh.get(side).up || scene.submission(side)?.isSettled === false)
    return !isOpen && (scene.entry?.state ?? 'over') === 'over'
  }
  await mesh.time.until('the task and its note have ended', isOver)

  expect(mesh.failures).toEqual([])
  expect(told.struck).toBe(strike !== undefined)
  expect(scene.journals.size).toBeLessThanOrEqual(1)
  expect(scene.executions.started).toBeLessThanOrEqual(1)
  expect(scene.executions.running).toBe(0)
  const shown = (scene.submission('notebook')?.task.record ?? scene.entry?.task)?.state
  if (told.added || shown !== undefined) expect(shown).toBe(cancels ? 'cancelled' : 'completed')
  if (shown === 'completed') expect(scene.executions.started).toBe(1)
  if (shown === undefined) expect(scene.journals.size).toBe(0)
  return scene
}

const isSubsequence = (part: readonly string[], whole: readonly string[]): boolean =>
  whole.reduce((found, step) => found + Number(step === part[found]), 0) === part.length

describe.each(STORIES)('a task that is $name', (story) => {
  test.each(['crash', 'stop'] as const)('runs at most once and ends, with a %s at each step', async (how) => {
    const { steps, journals } = await play(story)
    expect([...journals]).toEqual(story.journal ? [story.journal] : [])
    expect(isSubsequence(story.steps, steps), steps.join('\n')).toBe(true)
    for (const [step, what] of steps.entries())
      for (const moment of ['before', 'after'] as const)
        for (const side of SIDES) {
          const where = `${how} of ${side} ${moment} step ${step}, ${what}`
          const scene = await play(story, { step, moment, side, how }).catch((cause: unknown) => {
            throw new Error(`${where}: ${String(cause)}`, { cause })
          })
          expect(scene.steps[step], where).toBe(what)
        }
  })
})
