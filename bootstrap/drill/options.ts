import { ENGINES, labBlocker } from '../testbeds/containers/engine-lab.ts'
import { type CellOptions, readCells } from './cell-options.ts'
import { DrillFailure } from './drill-failure.ts'
import { ENGINE_FAULTS, FAULTS, type Fault } from './faults.ts'
import { STEPS, type Step } from './steps.ts'

/** The default selection: each phase of a task's lifecycle, and each kind of fault. The others are variations of these. */
const USUAL_STEPS: readonly string[] = [
  'lease requested',
  'lease granted, not offered',
  'envelope arrived',
  'offer taken, not started',
  'output flowing',
  'renewal in flight',
  'cancel arrived',
  'ended, not noted',
  'result arrived',
  'final, not acknowledged',
  'output flowing (detached)',
  'result noted, not sent (detached)',
]
const USUAL_FAULTS: readonly string[] = [
  'kill -9 of the submitter',
  'kill -9 of the worker',
  "kill -9 of the worker's guardian",
  'kill -9 of the leader',
  'kill -STOP of the worker',
  'restart of the worker',
  'submitter and worker cut off from each other',
  'worker no longer heard by the submitter',
  'disk full at the worker',
]

const CONTAINER_STEPS: readonly string[] = ['offer taken, not started', 'output flowing', 'cancel arrived']
const CONTAINER_FAULTS: readonly string[] = [
  'kill -STOP of the worker',
  ...ENGINE_FAULTS.map(({ name }) => name),
]

/** @param argv arguments after `tasks`. @throws DrillFailure when the options are invalid. */
export function readOptions(argv: readonly string[]): CellOptions<Step, Fault> {
  const at = argv.indexOf('--engine')
  if (at < 0)
    return readCells(argv, {
      steps: STEPS,
      faults: FAULTS,
      usualSteps: USUAL_STEPS,
      usualFaults: USUAL_FAULTS,
    })
  const engine = ENGINES.find((name) => name === argv[at + 1])
  if (engine === undefined)
    throw new DrillFailure(`--engine ${argv[at + 1] ?? ''}: expected ${ENGINES.join(' or ')}`)
  const blocker = labBlocker()
  if (blocker !== undefined) throw new DrillFailure(`--engine: ${blocker}`)
  const options = readCells(argv.toSpliced(at, 2), {
    steps: STEPS,
    faults: [...FAULTS, ...ENGINE_FAULTS],
    usualSteps: CONTAINER_STEPS,
    usualFaults: CONTAINER_FAULTS,
  })
  // All machines share the engine, and a fault of it would reach every mesh.
  return { ...options, engine, lanes: 1 }
}
