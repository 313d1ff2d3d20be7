import { describe, expect, it } from 'vitest'
import {
  buildCancelledOfferRecord,
  type Outcome,
  type StopCause,
  type WorkerEvent,
} from '../../src/task/index.ts'
import { endedBy, exited, HOME, KEY, L1, names } from './support.ts'
import { offer, WorkerScript } from './worker-script.ts'

const STARTED: WorkerEvent = { type: 'started', pid: 7 }
const CANCEL: WorkerEvent = { type: 'stop', cause: 'cancelled' }
const BACK: WorkerEvent = { type: 'submitter-connected' }
const recovered = (quiet = true, outputBytes = 0): WorkerEvent => ({ type: 'recovered', quiet, outputBytes })

function starting(): WorkerScript {
  const task = offer()
  task.do({ type: 'offered' })
  return task
}

function running(): WorkerScript {
  const task = starting()
  task.do(STARTED)
  return task
}

function ended(): WorkerScript {
  const task = running()
  task.do({ type: 'ended', outcome: exited(0) })
  return task
}

describe('an offer', () => {
  it('starts at once, without waiting for the disk, because its lease counts already', () => {
    expect(offer().names({ type: 'offered' })).toEqual(['journal-later', 'execute'])
    expect(offer({ attached_ttl_ms: 3000 }).names({ type: 'offered' })).toEqual(['journal-later', 'execute'])
  })

  it('without a lease, at its own submitter, is on disk before it starts', () => {
    expect(offer({ exec_lease_id: undefined }).names({ type: 'offered' })).toEqual(['journal', 'execute'])
  })

  it('that is repeated starts nothing again: the answer is the present state of the attempt', () => {
    expect(starting().names({ type: 'offered' })).toEqual([])
    expect(running().names({ type: 'offered' })).toEqual(['remote_task_started'])
    expect(ended().names({ type: 'offered' })).toEqual(['report'])
  })
})

describe('a stop', () => {
  it('ends the execution at once, without waiting for the disk', () => {
    const task = running()
    expect(task.names({ type: 'stop', cause: 'lease-lost' })).toEqual(['end-execution', 'journal-later'])
    expect(task.state).toBe('ending')
  })

  it('during the start ends the process as soon as it has started', () => {
    const task = starting()
    expect(task.names({ type: 'stop', cause: 'lease-lost' })).toEqual(['end-execution', 'journal-later'])
    expect(task.names(STARTED)).toEqual(['run', 'journal-later', 'remote_task_started'])
    expect(task.state).toBe('ending')
    task.do({ type: 'ended', outcome: endedBy('cancelled') })
    expect(task.record).toMatchObject({ starts: 1, outcome: { cause: 'lease-lost' } })
  })

  it('is acknowledged only by the result, after the execution is quiet; a second stop changes nothing', () => {
    const task = running()
    expect(task.names(CANCEL)).toEqual(['run', 'end-execution', 'journal-later'])
    expect(task.names(CANCEL)).toEqual([])
    expect(task.names({ type: 'ended', outcome: endedBy('cancelled') })).toEqual([
      'run',
      'journal-later',
      'report',
      'release-lease',
    ])
    expect(task.names(CANCEL)).toEqual([])
  })

  it('keeps its first cause; a later cancel request is recorded all the same', () => {
    const task = running()
    task.do({ type: 'stop', cause: 'lease-lost' })
    expect(task.names(CANCEL)).toEqual(['run'])
    task.do({ type: 'ended', outcome: endedBy('cancelled') })
    expect(task.record.outcome).toMatchObject({ cause: 'lease-lost' })
  })

  it('that comes too late leaves a command its own result', () => {
    const task = running()
    task.do(CANCEL)
    task.do({ type: 'ended', outcome: exited(0) })
    expect(task.record.outcome).toMatchObject({ cause: 'exited', exitCode: 0 })
  })

  it.each([
    ['cancelled', 'cancelled'],
    ['lease-lost', 'lease-lost'],
    ['submitter-lost', 'submitter-lost'],
    ['given-up', 'submitter-lost'],
    ['node-stopping', 'node-stopping'],
    ['timeout', 'timeout'],
    ['deadline', 'timeout'],
    ['quarantined', 'quarantined'],
    ['drain-deadline', 'drain-deadline'],
    ['gpu-yielded', 'drain-deadline'],
  ] satisfies [StopCause, string][])('for %s is reported as %s', (stop, cause) => {
    const task = running()
    task.do({ type: 'stop', cause: stop })
    expect(task.restart().record.stopCause).toBe(stop)
    task.do({ type: 'ended', outcome: endedBy('cancelled') })
    expect(task.record.outcome).toMatchObject({ cause })
  })

  it('of an unknown attempt ends it before the start: an offer that arrives later starts nothing', () => {
    const cancel = {
      type: 'remote_task_cancel',
      idempotency_key: KEY,
      exec_lease_id: L1,
      task_id: 42,
      reason: 'cancelled_by_user',
    } as const
    const task = new WorkerScript(buildCancelledOfferRecord(cancel, HOME))
    expect(task.names(CANCEL)).toEqual(['run', 'run', 'journal-later', 'report', 'release-lease'])
    expect(task.restart().names({ type: 'offered' })).toEqual(['report'])
  })
})

describe('an end', () => {
  it('is reported at once, and again until it is acknowledged', () => {
    const task = running()
    expect(task.names({ type: 'ended', outcome: exited(0) })).toEqual([
      'run',
      'journal-later',
      'report',
      'keep-lease',
    ])
    expect(task.names(BACK)).toEqual(['report'])
    expect(task.names({ type: 'acknowledged' })).toEqual(['release-lease', 'forget'])
    expect(task.names(BACK)).toEqual([])
  })

  it('of the task itself keeps the lease until it is acknowledged, or until waiting is no longer worthwhile', () => {
    for (const outcome of [exited(0), exited(1), endedBy('timeout'), endedBy('spawn-failed')]) {
      const task = running()
      expect(task.names({ type: 'ended', outcome })).toContain('keep-lease')
      expect(task.restart().task.keepsLease).toBe(true)
      expect(task.names({ type: 'kept-long-enough' })).toEqual(['release-lease'])
      expect(task.names({ type: 'kept-long-enough' })).toEqual([])
      expect(task.names({ type: 'acknowledged' })).toEqual(['forget'])
    }
  })

  it('of the attempt alone gives the lease back at once, so that another node may run the task', () => {
    for (const cause of ['guardian-lost', 'lease-lost', 'node-stopping', 'cancelled'] as const) {
      const task = running()
      expect(task.names({ type: 'ended', outcome: endedBy(cause) })).toContain('release-lease')
      expect(task.task.keepsLease).toBe(false)
      expect(task.names({ type: 'acknowledged' })).toEqual(['forget'])
    }
  })

  it('that is not proven quiet does not release the lease, which has to run out, and says so', () => {
    const task = running()
    const effects = task.do({ type: 'ended', outcome: { ...endedBy('cancelled'), quiet: false } })
    expect(names(effects)).toEqual(['run', 'journal-later', 'report'])
    expect(task.record.outcome?.error).toContain('its lease has to run out')
  })

  it('that is not proven quiet names what is left, after how the command ended', () => {
    const unproven = 'sleep 300 (pid 42) is still running there'
    const errorAfter = (outcome: Outcome) => {
      const task = running()
      task.do({ type: 'ended', outcome: { ...outcome, quiet: false, unproven } })
      return task.record.outcome?.error
    }
    expect(errorAfter(endedBy('cancelled'))).toBe(unproven)
    expect(errorAfter(exited(3))).toBe(`exit code 3; ${unproven}`)
  })

  it('counts only once', () => {
    expect(ended().names({ type: 'ended', outcome: exited(1) })).toEqual([])
  })

  it('that is acknowledged leaves only the key of the attempt', () => {
    const task = ended()
    task.do({ type: 'acknowledged' })
    expect(task.restart().record).toEqual({
      idempotencyKey: KEY,
      taskId: 42,
      submitter: HOME,
      leaseId: L1,
      starts: 1,
      endNumber: 1,
      state: 'finished',
      runs: [],
      finishedUnixMs: task.record.finishedUnixMs,
    })
  })
})

describe('a worker that was restarted', () => {
  it('reports the running attempt as ended, gives its lease back, and says that it had started', () => {
    const cut = running().restart()
    const effects = cut.do(recovered(true, 77))
    expect(names(effects)).toEqual(['run', 'journal-later', 'report', 'release-lease'])
    expect(effects[2]).toMatchObject({
      message: { starts: 1, outcome: { cause: 'worker-restarted', quiet: true, outputBytes: 77 } },
    })
  })

  it('does not release the lease of an attempt that it cannot prove quiet', () => {
    expect(running().restart().names(recovered(false))).toEqual(['run', 'journal-later', 'report'])
  })

  it('reports an offer that had not started as not begun', () => {
    const cut = starting().restart()
    cut.do(recovered())
    expect(cut.record).toMatchObject({ starts: 0, outcome: { cause: 'worker-restarted' } })
  })

  it('still has the result of an attempt that had ended', () => {
    const kept = ended().restart()
    expect(kept.names(recovered())).toEqual([])
    expect(kept.do(BACK)).toMatchObject([{ message: { outcome: { exitCode: 0 } } }])
  })
})

describe('the run states', () => {
  const states = (task: WorkerScript): readonly string[] => task.record.runs.map(({ state }) => state)

  it.each([
    [exited(0), 'complete'],
    [exited(1), 'error'],
    [endedBy('timeout'), 'error'],
  ])('after an end with %o are closed by %s', (outcome, last) => {
    const task = running()
    task.do({ type: 'ended', outcome })
    expect(states(task)).toEqual(['start', last])
  })

  it('tell how long a cancel took until the execution was quiet', () => {
    const task = running()
    task.do(CANCEL)
    task.pass(40)
    const [last] = task.do({ type: 'ended', outcome: endedBy('cancelled') })
    expect(states(task)).toEqual(['start', 'cancel_requested', 'cancelled'])
    expect(last).toMatchObject({ type: 'run', change: { state: 'cancelled' }, cancelLatencyMs: 41 })
    expect(task.restart().record.runs).toEqual(task.record.runs)
  })
})
