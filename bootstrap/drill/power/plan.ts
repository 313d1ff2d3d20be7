/** What one cut does. Its seed decides all of it, so a cut can be repeated without those before it. */
import { present, Random } from '../../../src/base/index.ts'
import { MACHINES, type MachineName } from '../household-machine.ts'

/** The data directory is on `system`. Its syncs commit that disk's journal, and so hide a missing sync of a user's folder there. */
export type DiskName = 'system' | 'external'

/** Consecutive seeds take turns through this list, in which the scenes with the most steps stand twice. */
const TURNS = [
  'upload',
  'download',
  'copy-out',
  'end',
  'setting',
  'checkpoint',
  'run',
  'secret',
  'upload',
  'array',
  'copy-in',
  'end',
  'backup',
  'download',
  'dataset',
  'dataset',
] as const
export type SceneName = (typeof TURNS)[number]
export const SCENE_NAMES = [...new Set(TURNS)]

export interface Plan {
  readonly seed: number
  readonly scene: SceneName
  /** Tasks are typed on the laptop, and run on desk. With `laptop`, they are not handed over. */
  readonly keeper: MachineName
  /** The disk calls of the first one decide the moment. */
  readonly victims: readonly [MachineName, ...MachineName[]]
  /** How far the operation gets, from 0 to 1. Absent: it is acknowledged. */
  readonly progress: number | undefined
  /** With a commit just before the cut, unsynced files are empty or hold NULs. Without one, their names are lost. */
  readonly commitsJournal: boolean
  /** Where the user's files are. */
  readonly disk: DiskName
  readonly smallFiles: number
  readonly largeBytes: number
  /** Whether the same operation has been done before, so that the machines have earlier versions. */
  readonly isRepeat: boolean
}

const pick = <T>(random: Random, choices: readonly T[]): T =>
  present(choices[random.integer(0, choices.length - 1)], 'a choice')

export function drawPlan(seed: number, only?: SceneName): Plan {
  const random = new Random(seed)
  const scene = only ?? present(TURNS[seed % TURNS.length], 'a scene')
  const keeper = scene === 'run' ? 'laptop' : pick(random, ['nas', ...MACHINES] as const)
  const first = pick(random, listWriters(scene, keeper))
  return {
    seed,
    scene,
    keeper,
    victims: [first, ...MACHINES.filter((name) => name !== first && random.float() < 0.15)],
    progress: random.float() < 0.75 ? random.float() : undefined,
    commitsJournal: random.float() < 0.6,
    disk: pick(random, ['system', 'external'] as const),
    smallFiles: random.float() < 0.15 ? random.integer(200, 500) : random.integer(1, 6),
    largeBytes: random.float() < 0.4 ? random.integer(1e6, 6e6) : random.integer(100, 100_000),
    isRepeat: random.float() < (scene === 'dataset' ? 0.6 : 0.3),
  }
}

function listWriters(scene: SceneName, keeper: MachineName): readonly MachineName[] {
  const writers: Partial<Record<SceneName, readonly MachineName[]>> = {
    upload: ['laptop', keeper, keeper, 'desk'],
    checkpoint: [keeper, 'desk'],
    end: [keeper, 'desk'],
    download: ['laptop', 'laptop', 'laptop', keeper],
    array: ['laptop', keeper, 'desk'],
    run: ['laptop', 'desk'],
    'copy-out': ['desk'],
    'copy-in': ['laptop'],
    dataset: ['desk'],
  }
  return writers[scene] ?? MACHINES
}

const AFTER_ACKNOWLEDGEMENT = {
  keeper: 'desk',
  progress: undefined,
  commitsJournal: true,
  disk: 'system',
  smallFiles: 3,
  largeBytes: 1_300_000,
  isRepeat: false,
} as const

/** The five cuts in which version 0.4 loses data, and one that needs the syncs of a data set. Their seeds are beyond those of `--seed`. */
export const FIXED_PLANS: readonly Plan[] = [
  { ...AFTER_ACKNOWLEDGEMENT, seed: 9_000_001, scene: 'download', victims: ['laptop'] },
  { ...AFTER_ACKNOWLEDGEMENT, seed: 9_000_002, scene: 'upload', victims: ['desk'] },
  { ...AFTER_ACKNOWLEDGEMENT, seed: 9_000_003, scene: 'checkpoint', victims: ['desk'] },
  { ...AFTER_ACKNOWLEDGEMENT, seed: 9_000_004, scene: 'end', victims: ['desk'] },
  // The download has begun, and needs the snapshot to tell which files it may replace.
  {
    ...AFTER_ACKNOWLEDGEMENT,
    seed: 9_000_005,
    scene: 'run',
    victims: ['laptop'],
    keeper: 'laptop',
    progress: 0.5,
  },
  { ...AFTER_ACKNOWLEDGEMENT, seed: 9_000_006, scene: 'dataset', victims: ['desk'], isRepeat: true },
]
