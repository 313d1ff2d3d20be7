/** The rows of the table: the step of its lifecycle that the task has reached when the fault happens. */
import type { HookName } from './hooks.ts'

export type Phase =
  'placing' | 'leasing' | 'offered' | 'running' | 'cancelling' | 'ended' | 'reporting' | 'final'

export interface Step {
  readonly name: string
  readonly phase: Phase
  readonly hook: HookName
  /** The node on which the task is held until the fault has happened. */
  readonly at: 'submitter' | 'worker'
  /** The task was submitted with `populi submit`, so it survives its submitter. Otherwise with `populi run`. */
  readonly isDetached: boolean
  readonly fallback: 'local' | 'none'
  /** The user cancels the task once it runs. */
  readonly cancels: boolean
  /** The command ends as soon as it runs. Otherwise it ends after the fault. */
  readonly ends: boolean
}

const ENDING: ReadonlySet<Phase> = new Set(['ended', 'reporting', 'final'])

const attached = (hook: HookName, at: Step['at'], phase: Phase): Step => ({
  name: hook,
  phase,
  hook,
  at,
  isDetached: false,
  fallback: 'local',
  cancels: phase === 'cancelling',
  ends: ENDING.has(phase),
})

const detached = (...[hook, at, phase]: Parameters<typeof attached>): Step => ({
  ...attached(hook, at, phase),
  name: `${hook} (detached)`,
  isDetached: true,
})

const nowhereElse = (...[hook, at, phase]: Parameters<typeof attached>): Step => ({
  ...attached(hook, at, phase),
  name: `${hook} (fallback none)`,
  fallback: 'none',
})

/** In the order of a task's lifecycle. At the end come the steps of detached tasks, and of tasks without a fallback. */
export const STEPS: readonly Step[] = [
  attached('journalled, not placed', 'submitter', 'placing'),
  attached('lease requested', 'submitter', 'leasing'),
  attached('lease granted, unheard', 'submitter', 'leasing'),
  attached('lease granted, not offered', 'submitter', 'leasing'),
  attached('envelope arrived', 'worker', 'offered'),
  attached('offer taken, not started', 'worker', 'offered'),
  attached('started, untold', 'worker', 'running'),
  attached('output flowing', 'worker', 'running'),
  attached('renewal in flight', 'worker', 'running'),
  attached("renewal of the submitter's lease in flight", 'submitter', 'running'),
  attached('cancel arrived', 'worker', 'cancelling'),
  attached('cancel taken, still running', 'worker', 'cancelling'),
  attached('ended, not noted', 'worker', 'ended'),
  attached('result noted, not sent', 'worker', 'reporting'),
  attached('result arrived', 'submitter', 'reporting'),
  attached('final, not acknowledged', 'submitter', 'final'),
  attached('acknowledged, lease not released', 'submitter', 'final'),
  detached('lease requested', 'submitter', 'leasing'),
  detached('offer taken, not started', 'worker', 'offered'),
  detached('output flowing', 'worker', 'running'),
  detached('renewal in flight', 'worker', 'running'),
  detached('cancel arrived', 'worker', 'cancelling'),
  detached('result noted, not sent', 'worker', 'reporting'),
  detached('result arrived', 'submitter', 'reporting'),
  nowhereElse('output flowing', 'worker', 'running'),
]
