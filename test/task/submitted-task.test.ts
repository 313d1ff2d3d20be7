import { describe, expect, it } from 'vitest'
import { LIMITS, type NodeId, type PeerId, unixMs } from '../../src/base/index.ts'
import { cancelLatencyMs } from '../../src/task/index.ts'
import {
  endedBy,
  exited,
  granted,
  HOME,
  L1,
  L2,
  names,
  OTHER,
  output,
  refusal,
  result,
  SubmitterScript,
  started,
  WORKER,
} from './support.ts'

const states = (script: SubmitterScript): string[] => script.task.record.history.map(({ state }) => state)

describe('a submitted task', () => {
  it('is placed, leased and offered, runs and completes; the journal is written once before others rely on it', () => {
    const script = new SubmitterScript()
    expect(script.names({ type: 'submitted' })).toEqual(['journal', 'changed', 'changed', 'place'])
    expect(
      script.names({ type: 'placed', peer: WORKER, nodeId: 'worker' as NodeId, reason: 'requested_node' }),
    ).toEqual(['changed', 'request-lease'])
    const offered = script.do(granted(L1))
    expect(names(offered)).toEqual(['journal', 'changed', 'remote_task_envelope'])
    expect(names(script.say(WORKER, started(L1)))).toEqual(['changed'])
    expect(names(script.say(WORKER, result(L1, exited(0))))).toEqual([
      'journal',
      'changed',
      'ended',
      'remote_task_result_ack',
    ])
    expect(states(script)).toEqual(['queued', 'placing', 'leasing', 'offered', 'running', 'completed'])
    expect(script.task.record).toMatchObject({
      starts: 1,
      finalResults: 1,
      reason: 'populi_remote_lease_hold',
    })
  })

  it('fails with the exit code of a command that failed', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, result(L1, exited(3)))
    expect(script.state).toBe('failed')
    expect(script.task.record.outcome?.exitCode).toBe(3)
  })

  it('has one final result: a repeated one is acknowledged, a late one is counted too, and changes nothing else', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, result(L1, exited(0)))
    expect(names(script.say(WORKER, result(L1, exited(1))))).toEqual(['remote_task_result_ack'])
    expect(names(script.say(WORKER, result(L2, exited(1))))).toEqual(['journal', 'remote_task_result_ack'])
    expect(script.task.record).toMatchObject({ state: 'completed', finalResults: 1, refusedResults: 1 })
    expect(script.task.record.outcome?.exitCode).toBe(0)
  })

  it('does not take a repetition of its own result for that of an earlier attempt', () => {
    const script = new SubmitterScript()
    script.run()
    const withFiles = { ...exited(0), files: { files: 1, bytes: 5, deleted: 0 } }
    script.say(WORKER, result(L1, withFiles))
    expect(names(script.say(WORKER, result(L1, withFiles)))).toEqual(['remote_task_result_ack'])
    expect([script.task.record.earlier, script.task.record.refusedResults]).toEqual([undefined, 0])
  })

  it('whose worker is lost waits for the key, then runs at home under a new lease', () => {
    const script = new SubmitterScript()
    script.run()
    expect(script.names({ type: 'peer-lost', peer: WORKER })).toEqual([
      'journal',
      'changed',
      'wake-at',
      'request-lease',
    ])
    expect(script.names({ type: 'lease-held' })).toEqual(['history-added', 'request-lease'])
    expect(script.names({ type: 'lease-held' })).toEqual(['request-lease'])
    const offered = script.do(granted(L2))
    expect(offered.at(-1)).toMatchObject({ type: 'send', to: HOME, message: { exec_lease_id: L2 } })
    script.say(HOME, started(L2))
    script.say(HOME, result(L2, exited(0)))
    expect(script.task.record).toMatchObject({
      state: 'completed',
      starts: 2,
      finalResults: 1,
      reason: 'worker_lost',
    })
    expect(script.task.record.attempt?.nodeId).toBe('home')
  })

  it('gives an attempt up when its lease has expired, even if its worker seems connected; other leases do not matter', () => {
    const script = new SubmitterScript()
    script.run()
    expect(script.names({ type: 'lease-expired', leaseId: L2 })).toEqual([])
    script.do({ type: 'lease-expired', leaseId: L1 })
    expect(script.task.record).toMatchObject({ state: 'fallback', reason: 'lease_expired' })

    const cancelled = new SubmitterScript()
    cancelled.run()
    cancelled.do({ type: 'cancel-requested' })
    cancelled.do({ type: 'lease-expired', leaseId: L1 })
    expect(cancelled.task.record).toMatchObject({ state: 'cancelled', finalResults: 1 })
  })

  it('fencing: the result of the lost attempt does not count once the key is leased again', () => {
    const script = new SubmitterScript()
    script.run()
    script.do({ type: 'peer-lost', peer: WORKER })
    script.do(granted(L2))
    expect(names(script.say(WORKER, result(L1, exited(0))))).toEqual(['journal', 'remote_task_result_ack'])
    expect(script.state).toBe('offered')
    expect(script.task.record).toMatchObject({ finalResults: 0, refusedResults: 1 })
  })

  it('takes the result of a worker that comes back before another node got the key', () => {
    const script = new SubmitterScript()
    script.run()
    script.do({ type: 'peer-lost', peer: WORKER })
    script.do({ type: 'lease-held' })
    script.say(WORKER, result(L1, exited(0)))
    expect(script.state).toBe('completed')
    expect(script.names(granted(L2))).toEqual(['take-back-lease'])
    expect(script.task.record).toMatchObject({ starts: 1, finalResults: 1 })
  })

  it.each(['lease-lost', 'node-stopping', 'worker-restarted', 'guardian-lost', 'submitter-lost'] as const)(
    'runs at home after its worker had to stop because of %s',
    (cause) => {
      const script = new SubmitterScript()
      script.run()
      script.say(WORKER, result(L1, endedBy(cause)))
      expect(script.state).toBe('fallback')
      expect(script.task.record.finalResults).toBe(0)
    },
  )

  it('goes to the next node when the offer is refused, and home after three refusals', () => {
    const script = new SubmitterScript()
    script.place()
    script.do(granted(L1))
    const effects = script.say(WORKER, refusal(L1, 'worker_full'))
    expect(names(effects)).toEqual(['journal', 'take-back-lease', 'changed', 'place'])
    expect(effects.at(-1)).toMatchObject({ exclude: [WORKER] })
    for (const lease of [L2, L1]) {
      script.do({
        type: 'placed',
        peer: OTHER,
        nodeId: 'other' as NodeId,
        reason: 'populi_remote_lease_hold',
      })
      script.do(granted(lease))
      script.say(OTHER, refusal(lease, 'worker_full'))
    }
    expect(script.state).toBe('fallback')
    expect(script.task.record.reason).toBe('offer_refused')
  })

  it('goes to the next node when an admin order bars the holder, and home after three, with that reason', () => {
    const script = new SubmitterScript()
    script.place(WORKER)
    const barred = { type: 'holder-barred', reason: 'maintenance', detail: 'in maintenance' } as const
    for (const next of [OTHER, 'peer-third' as PeerId]) {
      expect(script.names(barred)).toEqual(['journal', 'changed', 'place'])
      script.do({ type: 'placed', peer: next, nodeId: 'next' as NodeId, reason: 'populi_remote_lease_hold' })
    }
    expect(script.do(barred).at(-1)).toEqual({ type: 'request-lease', holder: HOME, again: false })
    expect(script.task.record).toMatchObject({ state: 'fallback', reason: 'maintenance' })
    script.do(barred)
    expect(script.task.record).toMatchObject({ state: 'failed', reason: 'maintenance', finalResults: 1 })
  })

  it.each([
    ['quarantined', 'quarantined'],
    ['drain-deadline', 'drain_deadline'],
    ['lease-lost', 'worker_lost'],
  ] as const)('whose worker ended the attempt with %s runs at home, with the reason %s', (cause, reason) => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, result(L1, endedBy(cause)))
    expect(script.task.record).toMatchObject({ state: 'fallback', reason })
  })

  it('without an authority, runs at home without a lease when it was never offered', () => {
    const script = new SubmitterScript()
    script.place()
    const effects = script.do({ type: 'lease-unavailable', detail: 'no leader' })
    expect(effects.at(-1)).toMatchObject({ type: 'send', to: HOME, message: { exec_lease_id: undefined } })
    expect(script.task.record.reason).toBe('lease_unavailable')
  })

  it('cancelled before the offer: ends at once, and a lease that arrives later is given back', () => {
    const script = new SubmitterScript()
    script.place()
    script.do({ type: 'cancel-requested' })
    expect(script.state).toBe('cancelled')
    expect(script.names(granted(L1))).toEqual(['take-back-lease'])
  })

  it('cancelled while it runs: ends when its worker answers', () => {
    const script = new SubmitterScript()
    script.run()
    expect(names(script.do({ type: 'cancel-requested' }))).toEqual([
      'journal',
      'cancelling',
      'history-added',
      'wake-at',
      'remote_task_cancel',
    ])
    expect(script.state).toBe('running')
    expect(script.names({ type: 'cancel-requested' })).toEqual([])
    script.say(WORKER, result(L1, endedBy('cancelled')))
    expect(script.task.record).toMatchObject({ state: 'cancelled', reason: 'cancelled_by_user' })
  })

  it('that may still be running in part says so, however it ended', () => {
    const error = 'sleep 300 (pid 42) is still running there'
    for (const outcome of [endedBy('cancelled'), exited(0), exited(3)]) {
      const script = new SubmitterScript()
      script.run()
      if (outcome.cause === 'cancelled') script.do({ type: 'cancel-requested' })
      script.say(WORKER, result(L1, { ...outcome, quiet: false, error }))
      expect(script.task.record).toMatchObject({ error, endedUnixMs: expect.any(Number) })
    }
  })

  it('records the run states and how long the cancel took', () => {
    const script = new SubmitterScript()
    script.run()
    script.now = 1000
    script.do({ type: 'cancel-requested' })
    script.now = 1040
    script.say(WORKER, result(L1, endedBy('cancelled')))
    expect(script.task.record.runs.map(({ state }) => state)).toEqual([
      'start',
      'cancel_requested',
      'cancelled',
    ])
    expect(cancelLatencyMs(script.task.record.runs)).toBe(40)
  })

  it('keeps the result of a command that had ended before the cancel reached it', () => {
    const script = new SubmitterScript()
    script.run()
    script.do({ type: 'cancel-requested' })
    script.say(WORKER, result(L1, exited(0)))
    expect(script.state).toBe('completed')
  })

  it('does not pass on the output of another attempt, and tells its sender to stop', () => {
    const script = new SubmitterScript()
    script.run()
    expect(names(script.say(WORKER, output(L2, 0, 1)))).toEqual(['remote_task_cancel'])
    expect(names(script.say(OTHER, output(L1, 0, 1)))).toEqual(['remote_task_cancel'])
    expect(names(script.say(WORKER, output(L1, 0, 1)))).toEqual(['output'])
  })

  it('passes on output that is repeated after a reconnect only once', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, output(L1, 0, 1, 2, 3))
    expect(script.say(WORKER, output(L1, 0, 1, 2, 3))).toMatchObject([
      { chunk: new Uint8Array(), acknowledgement: { message: { bytes: 3 } } },
    ])
    expect(script.say(WORKER, output(L1, 2, 3, 4))).toMatchObject([
      { chunk: new Uint8Array([4]), acknowledgement: { message: { bytes: 4 } } },
    ])
  })

  it('reports output that the worker could not keep as missing, once', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, output(L1, 0, 1, 2))
    const effects = script.say(WORKER, output(L1, 10, 3))
    expect(effects).toMatchObject([
      { type: 'output-missing', bytes: 8 },
      { type: 'output', chunk: new Uint8Array([3]), acknowledgement: { message: { bytes: 11 } } },
    ])
    expect(names(script.say(WORKER, output(L1, 11, 4)))).toEqual(['output'])
  })

  it('reports output that had not arrived before the result as missing', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, output(L1, 0, 1, 2))
    const effects = script.say(WORKER, result(L1, { ...exited(0), outputBytes: 5 }))
    expect(effects.find(({ type }) => type === 'output-missing')).toMatchObject({ bytes: 3 })
    expect(script.state).toBe('completed')
  })

  it('fails with the reason when no node can run it as requested', () => {
    const script = new SubmitterScript()
    script.do({ type: 'submitted' })
    script.do({ type: 'unplaceable', reason: 'worker_not_alive', detail: 'attic: not alive' })
    expect(script.task.record).toMatchObject({ state: 'failed', reason: 'worker_not_alive', finalResults: 1 })
  })

  it('says what stopped it, when it had run and no other node can take it', () => {
    const script = new SubmitterScript({ demand: { resources: { gpus: 1 } } })
    script.run()
    script.say(WORKER, result(L1, endedBy('quarantined')))
    script.do({ type: 'unplaceable', reason: 'quarantined', detail: 'not placed: no node is left' })
    expect(script.task.record).toMatchObject({
      state: 'failed',
      error: 'worker had to stop: quarantined; it cannot start again: no node is left',
    })
  })

  it('does not begin when its deadline passes while it waits for a lease', () => {
    const script = new SubmitterScript({ deadlineUnixMs: unixMs(100) })
    script.place()
    script.now = 100
    expect(script.names(granted(L1))).toEqual(['journal', 'changed', 'ended', 'take-back-lease'])
    expect(script.task.record).toMatchObject({ state: 'failed', reason: 'timed_out', attempts: 0 })
  })

  it('has a bounded history: the first change and the newest ones are kept', () => {
    const script = new SubmitterScript()
    script.run()
    for (let at = 0; at < LIMITS.taskHistoryMax; at++) {
      script.do({ type: 'peer-lost', peer: WORKER })
      script.say(WORKER, started(L1))
    }
    const { history } = script.task.record
    expect(history).toHaveLength(LIMITS.taskHistoryMax)
    expect([history[0]?.state, history.at(-1)?.state]).toEqual(['queued', 'running'])
  })
})
