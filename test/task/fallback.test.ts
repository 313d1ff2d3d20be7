/** What happens when the worker of a submitted task is lost: which node may execute the task next, and when. */
import { describe, expect, it } from 'vitest'
import type { LeaseId, NodeId } from '../../src/base/index.ts'
import { unixMs } from '../../src/base/index.ts'
import type { SubmitterEffect, TaskRecord } from '../../src/task/index.ts'
import { outputEndOf } from '../../src/task/task-record.ts'
import {
  endedBy,
  exited,
  granted,
  HOME,
  KEY,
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
  TTL_MS,
  WORKER,
} from './support.ts'

const away = { type: 'lease-unavailable', detail: 'no leader' } as const
const lost = { type: 'peer-lost', peer: WORKER } as const

function lostTask(options: Partial<TaskRecord> = {}): SubmitterScript {
  const script = new SubmitterScript(options)
  script.run()
  script.do(lost)
  return script
}

describe('a task with standard input', () => {
  const work = { command: { argv: ['cat'] as [string], env: {}, input: true as const } }
  const read = { type: 'remote_task_input_read', idempotency_key: KEY, exec_lease_id: L1, bytes: 4 } as const

  it('gets what was not read when its command has started, and again when its worker is back', () => {
    const script = new SubmitterScript({ work })
    script.place()
    script.do(granted(L1))
    expect(names(script.say(WORKER, started(L1)))).toContain('give-input')
    expect(names(script.say(WORKER, started(L1)))).toContain('give-input')
    expect(script.say(WORKER, read)).toContainEqual({ type: 'input-read', bytes: 4 })
  })

  it('begins again elsewhere only if its command had read nothing', () => {
    const lose = (script: SubmitterScript): string => {
      script.say(WORKER, result(L1, endedBy('lease-lost')))
      return script.state
    }
    const unread = new SubmitterScript({ work })
    unread.run()
    expect(lose(unread)).toBe('fallback')
    const wasRead = new SubmitterScript({ work })
    wasRead.run()
    wasRead.say(WORKER, read)
    expect(lose(wasRead)).toBe('failed')
    expect(wasRead.task.record.error).toContain('it had read input, which cannot be repeated')
  })
})

describe('an attached task', () => {
  it('asks for a lease of its submitter in the envelope, but not when it is detached or runs at home', () => {
    const envelopeOf = (script: SubmitterScript) => script.do(granted(L1)).at(-1)
    const attached = new SubmitterScript()
    attached.place()
    expect(envelopeOf(attached)).toMatchObject({ message: { attached_ttl_ms: TTL_MS } })
    const detached = new SubmitterScript({ attached: false })
    detached.place()
    expect(envelopeOf(detached)).toMatchObject({ message: { attached_ttl_ms: undefined } })
    const atHome = new SubmitterScript()
    atHome.place(HOME, 'home')
    expect(envelopeOf(atHome)).toMatchObject({ message: { attached_ttl_ms: undefined } })
  })

  it('has its worker’s renewals answered while it is wanted, and refused with a cancel when it is not', () => {
    const script = new SubmitterScript()
    script.place()
    script.do(granted(L1))
    expect(script.say(WORKER, renew(L1, 7))).toMatchObject([
      { message: { type: 'remote_task_renewed', exec_lease_id: L1, sequence: 7 } },
    ])
    expect(script.say(WORKER, renew(L2))).toMatchObject([
      { message: { type: 'remote_task_cancel', reason: 'stale_lease' } },
    ])
    script.do({ type: 'cancel-requested' })
    expect(script.say(WORKER, renew(L1))).toMatchObject([
      { message: { type: 'remote_task_cancel', reason: 'cancelled_by_user' } },
    ])
    script.say(WORKER, result(L1, endedBy('cancelled')))
    expect(names(script.say(WORKER, renew(L1)))).toEqual(['remote_task_cancel'])
  })

  it('without an authority, runs at home without a lease when the span of the last answer is over, and not before', () => {
    const script = new SubmitterScript()
    script.run()
    script.now = 2000
    script.say(WORKER, renew(L1))
    const spanEndsAt = script.now + SPAN_MS
    expect(script.do(lost)).toContainEqual({ type: 'wake-at', at: spanEndsAt })
    expect(script.names(away)).toEqual(['history-added', 'request-lease'])
    script.now = spanEndsAt - 2
    expect(script.names({ type: 'span-over' })).toEqual([])
    script.now = spanEndsAt
    const effects = script.do({ type: 'span-over' })
    expect(effects.at(-1)).toMatchObject({ type: 'send', to: HOME, message: { exec_lease_id: undefined } })
    expect(script.task.record).toMatchObject({ state: 'offered', reason: 'worker_lost' })
    // The answer to the earlier request for a lease arrives late.
    expect(script.names(granted(L2))).toEqual(['take-back-lease'])
  })

  it('runs at home at once when the authority is found to be away only after the span', () => {
    const script = lostTask()
    script.now += SPAN_MS
    expect(script.names({ type: 'span-over' })).toEqual([])
    expect(script.do(away).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: undefined } })
  })

  it('waits for its lease, whatever the span, while the authority answers that the key is held', () => {
    const script = lostTask()
    script.do({ type: 'lease-held' })
    script.now += 2 * SPAN_MS
    expect(script.names({ type: 'span-over' })).toEqual([])
    expect(script.state).toBe('fallback')
    expect(script.do(granted(L2)).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: L2 } })
  })

  it('without an authority, runs at home at once after its worker reported that nothing of it is left', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, result(L1, endedBy('node-stopping')))
    expect(script.do(away).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: undefined } })
  })

  it('waits for the end of the lease when its worker could not prove that nothing is left', () => {
    const script = new SubmitterScript()
    script.run()
    script.say(WORKER, result(L1, { ...endedBy('node-stopping'), quiet: false }))
    expect(script.names(away)).toEqual(['history-added', 'request-lease'])
    expect(script.do(granted(L2)).at(-1)).toMatchObject({ to: HOME })
  })

  it.each(['started', 'renew'] as const)(
    'continues at its worker when that is back (%s) before another node could have the task',
    (how) => {
      const script = lostTask()
      script.do({ type: 'lease-held' })
      script.say(WORKER, how === 'started' ? started(L1) : renew(L1))
      expect(script.task.record).toMatchObject({ state: 'running', reason: 'populi_remote_lease_hold' })
      expect(script.names(granted(L2))).toEqual(['take-back-lease'])
      script.say(WORKER, result(L1, exited(0)))
      expect(script.task.record).toMatchObject({ state: 'completed', starts: 1, attempts: 1 })
    },
  )

  it('gives its lease back at once when the offer could not be sent, because no node executes it', () => {
    const script = new SubmitterScript()
    script.place()
    script.do(granted(L1))
    const effects = script.do({ type: 'offer-unsent', leaseId: L1 })
    expect(names(effects)).toEqual(['journal', 'take-back-lease', 'changed', 'request-lease'])
    expect(script.task.record).toMatchObject({ state: 'fallback', reason: 'worker_lost' })
    expect(script.do(away).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: undefined } })
    // This event belongs to the previous attempt.
    expect(script.names({ type: 'offer-unsent', leaseId: L1 })).toEqual([])

    const cancelled = new SubmitterScript()
    cancelled.place()
    cancelled.do(granted(L1))
    cancelled.do({ type: 'cancel-requested' })
    cancelled.do({ type: 'offer-unsent', leaseId: L1 })
    expect(cancelled.task.record).toMatchObject({ state: 'cancelled', finalResults: 1 })
  })

  it('stops a worker that is back after its lease has ended, and does not count that as a cancel of the task', () => {
    const script = lostTask()
    script.do({ type: 'lease-expired', leaseId: L1 })
    expect(script.say(WORKER, renew(L1))).toMatchObject([{ message: { reason: 'superseded' } }])
    script.say(WORKER, result(L1, endedBy('cancelled')))
    expect(script.task.record).toMatchObject({ state: 'fallback', refusedResults: 1 })
  })
})

describe('a detached task', () => {
  const detached = { attached: false }

  it('without an authority, waits when it was never offered, says so once, and is offered when there is a lease', () => {
    const script = new SubmitterScript(detached)
    script.place()
    expect(script.names(away)).toEqual(['history-added', 'request-lease'])
    expect(script.do(away)).toEqual([{ type: 'request-lease', holder: WORKER, again: true }])
    expect(script.task.record.history.at(-1)).toMatchObject({ reason: 'lease_unavailable' })
    expect(script.do(granted(L2)).at(-1)).toMatchObject({ to: WORKER })
  })

  it('without an authority, never runs at home without a lease after its worker is lost', () => {
    const script = lostTask(detached)
    expect(names(script.do(away))).toEqual(['history-added', 'request-lease'])
    script.now += 100 * SPAN_MS
    expect(script.names({ type: 'span-over' })).toEqual([])
    expect(script.names(away)).toEqual(['request-lease'])
    expect(script.do(granted(L2)).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: L2 } })
  })

  it('continues at its worker when that is back', () => {
    const script = lostTask(detached)
    script.do({ type: 'lease-held' })
    script.say(WORKER, started(L1))
    expect(script.state).toBe('running')
  })

  it('is placed again when its own node ended it at home; an attached one fails', () => {
    for (const attached of [true, false]) {
      const script = new SubmitterScript({ attached })
      script.place(HOME, 'home')
      script.do(granted(L1))
      script.say(HOME, started(L1))
      const effects = script.say(HOME, result(L1, endedBy('worker-restarted')))
      if (attached)
        expect(script.task.record).toMatchObject({ state: 'failed', reason: 'submitter_restarted' })
      else expect(names(effects)).toEqual(['journal', 'changed', 'place', 'remote_task_result_ack'])
    }
  })

  it.each(['lease-lost', 'guardian-lost'] as const)(
    'attached and ended at home with %s: runs there again, under a new lease, or without one when no authority answers',
    (cause) => {
      for (const answer of [granted(L2), away]) {
        const script = new SubmitterScript()
        script.place(HOME, 'home')
        script.do(granted(L1))
        script.say(HOME, started(L1))
        const ended = script.say(HOME, result(L1, endedBy(cause)))
        expect(names(ended)).toContain('request-lease')
        expect(script.state).toBe('fallback')
        expect(script.do(answer).at(-1)).toMatchObject({ type: 'send', to: HOME })
        expect(script.task.record).toMatchObject({ state: 'offered', attempts: 2, finalResults: 0 })
      }
    },
  )

  it.each(['lease_unavailable', 'lease_expired'])(
    'attached, with a lease that was too old to begin at home (%s): waits for the next lease',
    (detail) => {
      const script = new SubmitterScript()
      script.place(HOME, 'home')
      script.do(granted(L1))
      expect(names(script.say(HOME, refusal(L1, detail)))).toContain('request-lease')
      expect(script.do(granted(L2)).at(-1)).toMatchObject({ type: 'send', to: HOME })
      expect(script.task.record).toMatchObject({ state: 'offered', attempts: 2 })
    },
  )

  it('cancelled, and ended at home without proof of quiet: has no final result before its lease is over', () => {
    for (const attached of [true, false]) {
      const script = new SubmitterScript({ attached })
      script.place(HOME, 'home')
      script.do(granted(L1))
      script.say(HOME, started(L1))
      script.do({ type: 'cancel-requested' })
      script.say(HOME, result(L1, { ...endedBy('guardian-lost'), quiet: false }))
      expect(script.task.record).toMatchObject({ state: 'fallback', finalResults: 0 })
      script.do({ type: 'lease-expired', leaseId: L1 })
      expect(script.task.record).toMatchObject({ state: 'cancelled', finalResults: 1 })
    }
  })

  it('fails after a bounded number of attempts when each of them ends with its node', () => {
    const script = new SubmitterScript(detached)
    script.do({ type: 'submitted' })
    let attempts = 0
    while (script.state === 'placing') {
      attempts++
      script.do({ type: 'placed', peer: HOME, nodeId: 'home' as NodeId, reason: 'local_queue_default' })
      script.do(granted(L1))
      script.say(HOME, result(L1, endedBy('worker-restarted')))
    }
    expect(attempts).toBe(10)
    expect(script.task.record).toMatchObject({ state: 'failed', attempts: 10, finalResults: 1 })
  })
})

describe('a task that the mesh ends each time for the same reason', () => {
  it.each([{ attached: true }, { attached: false }])(
    '%o: begins three times, then fails and says why',
    (options) => {
      const script = new SubmitterScript(options)
      script.run()
      script.say(WORKER, result(L1, endedBy('lease-lost')))
      const lease = () => (10 + script.task.record.attempts) as LeaseId
      for (let tries = 0; tries < 9 && script.task.record.finalResults === 0; tries++) {
        if (script.state === 'placing')
          script.do({ type: 'placed', peer: HOME, nodeId: 'home' as NodeId, reason: 'local_queue_default' })
        const leaseId = lease()
        script.do(granted(leaseId))
        script.say(HOME, started(leaseId))
        script.say(HOME, result(leaseId, endedBy('lease-lost')))
      }
      const { record } = script.task
      expect(record).toMatchObject({ state: 'failed', starts: 3, finalResults: 1 })
      expect(record.error).toBe(
        'home had to stop: lease-lost; it has ended 3 times for this reason and does not begin again',
      )
    },
  )

  it('different causes, and nodes that were stopped by their owners, are not added up', () => {
    const script = new SubmitterScript({ attached: false })
    script.place(HOME, 'home')
    for (const cause of [
      'lease-lost',
      'guardian-lost',
      'node-stopping',
      'node-stopping',
      'node-stopping',
    ] as const) {
      script.do(granted(L1))
      script.say(HOME, started(L1))
      script.say(HOME, result(L1, endedBy(cause)))
      expect(script.state).toBe('placing')
      script.do({ type: 'placed', peer: HOME, nodeId: 'home' as NodeId, reason: 'local_queue_default' })
    }
  })
})

describe('the output of a task', () => {
  const notices = (effects: readonly SubmitterEffect[]): readonly string[] =>
    effects.flatMap((effect) =>
      effect.type === 'output' && effect.stream === 'stderr' ? [new TextDecoder().decode(effect.chunk)] : [],
    )

  it('says that the task begins again, and why, before the first byte of the new attempt', () => {
    const script = lostTask()
    script.do(granted(L2))
    expect(notices(script.say(HOME, started(L2)))).toEqual([
      '\n[populi: the task begins again on home: worker was lost]\n',
    ])
    expect(script.say(HOME, output(L2, 0, 1, 2))).toMatchObject([{ chunk: new Uint8Array([1, 2]) }])
    const end = outputEndOf(script.task.record)
    const again = restarted(script, end)
    expect(again.task.record.attempt?.outputBytes).toBe(2)
  })

  it('says that the task runs on another machine than the requested one, even if that one never began it', () => {
    const script = new SubmitterScript({ on: 'worker' })
    script.place()
    script.do(granted(L1))
    script.say(WORKER, refusal(L1, 'worker_refuses_remote'))
    script.do(granted(L2))
    expect(notices(script.say(HOME, started(L2)))).toEqual([
      '\n[populi: the task runs on home, not on worker: worker refused: worker_refuses_remote]\n',
    ])
  })

  it('has no note when the worker is back, or when the task begins for the first time', () => {
    const script = new SubmitterScript()
    script.place()
    script.do(granted(L1))
    expect(notices(script.say(WORKER, started(L1)))).toEqual([])
    script.do(lost)
    expect(notices(script.say(WORKER, started(L1)))).toEqual([])
  })
})

describe('a task that may run on no other node', () => {
  const none = { fallback: 'none' } as const

  it('gives the lease for home back, and fails with the reason that its worker was lost for', () => {
    const script = lostTask(none)
    script.do({ type: 'lease-held' })
    expect(script.names(granted(L2))).toEqual(['journal', 'changed', 'ended', 'take-back-lease'])
    expect(script.task.record).toMatchObject({
      state: 'failed',
      reason: 'worker_lost',
      error: 'worker was lost',
      starts: 1,
    })
  })

  it('attached, without an authority: fails when its span is over, and not before', () => {
    const script = lostTask(none)
    script.do(away)
    expect(script.state).toBe('fallback')
    script.now += SPAN_MS
    script.do({ type: 'span-over' })
    expect(script.task.record).toMatchObject({ state: 'failed', reason: 'worker_lost' })
  })

  it('fails at once when it is certain that no node executes it', () => {
    const stopped = new SubmitterScript(none)
    stopped.run()
    stopped.say(WORKER, result(L1, endedBy('drain-deadline')))
    expect(stopped.task.record).toMatchObject({ state: 'failed', reason: 'drain_deadline' })

    const expired = new SubmitterScript(none)
    expired.run()
    expired.do({ type: 'lease-expired', leaseId: L1 })
    expect(expired.task.record).toMatchObject({ state: 'failed', reason: 'lease_expired' })

    const refused = new SubmitterScript({ ...none, on: 'worker' })
    refused.place()
    refused.do(granted(L1))
    refused.say(WORKER, refusal(L1, 'worker_full'))
    expect(refused.task.record).toMatchObject({ state: 'failed', reason: 'offer_refused' })

    const unleased = new SubmitterScript(none)
    unleased.place()
    unleased.do(away)
    expect(unleased.task.record).toMatchObject({ state: 'failed', reason: 'lease_unavailable' })
  })

  it('runs at home without a lease when home is where it was placed', () => {
    const script = new SubmitterScript(none)
    script.place(HOME, 'home')
    expect(script.do(away).at(-1)).toMatchObject({ to: HOME, message: { exec_lease_id: undefined } })
  })
})

describe('a cancel of a task whose worker is lost', () => {
  const cancel = { type: 'cancel-requested' } as const

  it('is final when the lease has ended, not when the connection is lost', () => {
    const script = new SubmitterScript()
    script.run()
    script.do(cancel)
    script.do(lost)
    expect(script.task.record).toMatchObject({ state: 'fallback', finalResults: 0 })
    script.do({ type: 'lease-held' })
    script.do({ type: 'lease-expired', leaseId: L1 })
    expect(script.task.record).toMatchObject({
      state: 'cancelled',
      reason: 'cancelled_by_user',
      error: 'worker was lost; nothing of it can run any more',
      finalResults: 1,
    })
  })

  it('is sent again when the worker is back, and the worker answers with the result', () => {
    const script = lostTask()
    script.do(cancel)
    expect(script.state).toBe('fallback')
    expect(script.do({ type: 'peer-connected', peer: WORKER })).toMatchObject([
      { message: { type: 'remote_task_cancel', reason: 'cancelled_by_user' } },
    ])
    expect(names(script.say(WORKER, started(L1)))).toEqual(['remote_task_cancel'])
    script.say(WORKER, result(L1, endedBy('cancelled')))
    expect(script.state).toBe('cancelled')
  })

  it('gives a lease for this node back at once', () => {
    const script = lostTask()
    script.do(cancel)
    expect(script.names(granted(L2))).toEqual(['journal', 'changed', 'ended', 'take-back-lease'])
    expect(script.state).toBe('cancelled')
  })

  it('attached, with the worker out of reach: is final after the span of the last answer', () => {
    const script = lostTask()
    script.do(cancel)
    script.do({ type: 'lease-held' })
    script.now += SPAN_MS
    script.do({ type: 'span-over' })
    expect(script.task.record).toMatchObject({ state: 'cancelled', finalResults: 1 })
  })

  it('attached, with the worker connected but silent: its renewals are not answered, so the span ends the wait', () => {
    const script = new SubmitterScript()
    script.run()
    expect(script.do(cancel)).toContainEqual({ type: 'wake-at', at: script.now - 2 + SPAN_MS })
    script.say(WORKER, renew(L1))
    script.now += SPAN_MS
    script.do({ type: 'span-over' })
    expect(script.task.record).toMatchObject({ state: 'cancelled', finalResults: 1 })
  })

  it('waits for the lease after an end that is not proven quiet', () => {
    const script = new SubmitterScript()
    script.run()
    script.do(cancel)
    script.say(WORKER, result(L1, { ...endedBy('guardian-lost'), quiet: false }))
    expect(script.state).toBe('fallback')
    script.do({ type: 'lease-expired', leaseId: L1 })
    expect(script.state).toBe('cancelled')
  })
})

it('home is barred by an admin order: the task fails when no node executes it any more, and not before', () => {
  const script = lostTask()
  const barred = { type: 'holder-barred', reason: 'maintenance', detail: 'home is in maintenance' } as const
  expect(script.names(barred)).toEqual(['history-added', 'request-lease'])
  expect(script.names(barred)).toEqual(['request-lease'])
  script.do({ type: 'lease-expired', leaseId: L1 })
  script.do(barred)
  expect(script.task.record).toMatchObject({ state: 'failed', reason: 'maintenance' })
})

it('the deadline passes while the task waits: it does not run at home any more', () => {
  const script = lostTask({ deadlineUnixMs: unixMs(5000) })
  script.now = 5000
  expect(script.names(granted(L2))).toEqual(['journal', 'changed', 'ended', 'take-back-lease'])
  expect(script.task.record).toMatchObject({ state: 'failed', reason: 'timed_out' })
})
