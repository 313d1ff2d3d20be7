/** A submitter that was restarted continues every task in its journal. */
import { describe, expect, it } from 'vitest'
import { minJournalledOutputEnd } from '../../src/task/index.ts'
import {
  endedBy,
  exited,
  granted,
  HOME,
  L1,
  L2,
  names,
  output,
  refusal,
  renew,
  restarted,
  result,
  SPAN_MS,
  SubmitterScript,
  started,
  WORKER,
} from './support.ts'

const back = { type: 'peer-connected', peer: WORKER } as const

function running(options = {}): SubmitterScript {
  const script = new SubmitterScript(options)
  script.run()
  return script
}

describe('after a restart of its submitter', () => {
  it.each(['queued', 'leasing'])(
    'a task that was %s is placed again, when the members of the mesh are known',
    (state) => {
      const script = new SubmitterScript()
      if (state === 'queued') script.do({ type: 'submitted' })
      else script.place()
      const next = restarted(script)
      expect(names(next.recovery)).toEqual(['journal', 'changed', 'place'])
      expect(next.recovery.at(-1)).toMatchObject({ patient: true })
    },
  )

  it('an offered task is offered again under the same lease, once its worker is connected', () => {
    const script = new SubmitterScript()
    script.place()
    script.do(granted(L1))
    const next = restarted(script)
    expect(next.recovery.at(-1)).toEqual({ type: 'reach', peer: WORKER })
    const offered = next.do(back)
    expect(offered).toMatchObject([{ message: { type: 'remote_task_envelope', exec_lease_id: L1 } }])
    expect(next.names(back)).toEqual([])
    next.say(WORKER, started(L1))
    next.say(WORKER, result(L1, exited(0)))
    expect(next.task.record).toMatchObject({ state: 'completed', starts: 1, attempts: 1 })
  })

  it('a running task continues: its worker reports that it runs, or sends its result', () => {
    const next = restarted(running())
    next.do(back)
    next.say(WORKER, started(L1))
    expect(next.state).toBe('running')
    next.say(WORKER, result(L1, exited(0)))
    expect(next.task.record).toMatchObject({ state: 'completed', finalResults: 1 })
  })

  it('a task whose worker does not connect in time counts as lost', () => {
    const next = restarted(running())
    expect(next.names({ type: 'peer-lost', peer: WORKER })).toContain('request-lease')
    expect(next.state).toBe('fallback')
  })

  it('a task whose offer cannot be repeated waits for its lease, because the first offer may have arrived', () => {
    const next = restarted(running())
    next.do(back)
    expect(next.names({ type: 'offer-unsent', leaseId: L1 })).not.toContain('take-back-lease')
    expect(next.task.record).toMatchObject({ state: 'fallback', attempt: { mayExecute: true } })
  })

  it('a task that its worker no longer knows does not run there', () => {
    const next = restarted(running({ fallback: 'none' }))
    next.do(back)
    next.say(WORKER, refusal(L1, 'lease_expired'))
    expect(next.task.record).toMatchObject({ state: 'failed', reason: 'worker_lost', finalResults: 1 })
  })

  it('the span of an attached task begins at the restart, because every earlier answer was before it', () => {
    const script = running()
    script.now = 2000
    script.say(WORKER, renew(L1))
    script.now = 2500
    const next = restarted(script)
    const restartedAt = next.now
    next.do({ type: 'peer-lost', peer: WORKER })
    next.do({ type: 'lease-unavailable', detail: 'no leader' })
    next.now = restartedAt + SPAN_MS - 2
    next.do({ type: 'span-over' })
    expect(next.state).toBe('fallback')
    next.now = restartedAt + SPAN_MS
    next.do({ type: 'span-over' })
    expect(next.task.record).toMatchObject({ state: 'offered', attempt: { peer: HOME } })
  })

  it('a task that waited for its lease at home asks for it again, and its worker may still come back', () => {
    const script = running()
    script.do({ type: 'peer-lost', peer: WORKER })
    const next = restarted(script)
    expect(names(next.recovery)).toEqual(['history-added', 'wake-at', 'request-lease'])
    next.say(WORKER, started(L1))
    expect(next.state).toBe('running')
  })

  it('a cancel is sent again', () => {
    const script = running()
    script.do({ type: 'cancel-requested' })
    const next = restarted(script)
    expect(next.do(back)).toMatchObject([{ message: { type: 'remote_task_cancel' } }])
    next.say(WORKER, result(L1, endedBy('cancelled')))
    expect(next.state).toBe('cancelled')
  })

  it('a repeated result of an ended task is acknowledged, and does not count as a late one', () => {
    const script = running()
    script.say(WORKER, result(L1, exited(0)))
    const next = restarted(script)
    expect(names(next.say(WORKER, result(L1, exited(0))))).toEqual(['remote_task_result_ack'])
    expect(next.task.record).toMatchObject({ state: 'completed', finalResults: 1, refusedResults: 0 })
  })

  it('an execution at home: the offer is repeated to this node’s own worker, which knows how it ended', () => {
    const script = new SubmitterScript({ attached: false })
    script.place(HOME, 'home')
    script.do(granted(L1))
    const next = restarted(script)
    expect(next.recovery.at(-1)).toEqual({ type: 'reach', peer: HOME })
    expect(next.do({ type: 'peer-connected', peer: HOME })).toMatchObject([{ to: HOME }])
    next.say(HOME, result(L1, endedBy('worker-restarted')))
    expect(next.state).toBe('placing')
    // The worker answered twice, so the same result arrives again.
    next.say(HOME, result(L1, endedBy('worker-restarted')))
    expect(next.task.record).toMatchObject({ state: 'placing', refusedResults: 1 })
  })

  it('a detached task that its own worker never received, and whose lease has ended, is placed again', () => {
    const script = new SubmitterScript({ attached: false })
    script.place(HOME, 'home')
    script.do(granted(L1))
    const next = restarted(script)
    next.do({ type: 'peer-connected', peer: HOME })
    expect(names(next.say(HOME, refusal(L1, 'lease_expired')))).toContain('place')
  })
})

describe('output over a restart', () => {
  it('continues where the log on disk ends: missing bytes are received again, known ones are skipped', () => {
    const script = running()
    script.say(WORKER, output(L1, 0, 1, 2, 3, 4))
    // Only two of the four bytes were on disk.
    const next = restarted(script, 2)
    expect(next.task.record.attempt).toMatchObject({ outputBase: 0, outputBytes: 2 })
    const [effect] = next.say(WORKER, output(L1, 0, 1, 2, 3, 4))
    expect(effect).toMatchObject({
      chunk: new Uint8Array([3, 4]),
      acknowledgement: { message: { bytes: 4 } },
    })
  })

  it('of a second attempt counts from the end of the first one', () => {
    const script = running()
    script.say(WORKER, output(L1, 0, 1, 2, 3, 4))
    script.do({ type: 'peer-lost', peer: WORKER })
    script.do(granted(L2))
    expect(script.task.record.attempt).toMatchObject({ peer: HOME, outputBase: 4, outputBytes: 0 })
    script.say(HOME, output(L2, 0, 9, 9))
    expect(restarted(script, 6).task.record.attempt).toMatchObject({ outputBase: 4, outputBytes: 2 })
    expect(minJournalledOutputEnd(restarted(script, 6).task.record)).toBe(4)
  })

  it('with a gap: the log counts the missing bytes, and no byte comes twice', () => {
    const script = running()
    script.say(WORKER, output(L1, 0, 1, 2))
    script.say(WORKER, output(L1, 1000, 3))
    const next = restarted(script, 1001)
    expect(next.task.record.attempt).toMatchObject({ outputBytes: 1001 })
    expect(next.say(WORKER, output(L1, 1000, 3, 4))).toMatchObject([{ chunk: new Uint8Array([4]) }])
  })
})
