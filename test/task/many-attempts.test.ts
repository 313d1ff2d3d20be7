import { describe, expect, it } from 'vitest'
import { type LeaseId, LIMITS, nodeId } from '../../src/base/index.ts'
import type { Outcome, TaskRecord } from '../../src/task/index.ts'
import { STOP_CAUSE_OUTCOMES } from '../../src/task/stop-causes.ts'
import { endedBy, granted, HOME, result, SubmitterScript, WORKER } from './support.ts'

function submit(options: Partial<TaskRecord>): SubmitterScript {
  const script = new SubmitterScript({ on: 'worker', attached: false, mayBind: true, ...options })
  script.do({ type: 'submitted' })
  return script
}

function attempt(script: SubmitterScript, outcome: Outcome, peer = WORKER): void {
  const lease = (script.task.record.attempts + 1) as LeaseId
  script.do({ type: 'placed', peer, nodeId: nodeId('worker'), reason: 'requested_node' })
  script.do({ ...granted(lease), binding: { cause: 'named_node' } })
  script.say(peer, result(lease, outcome, outcome.cause === 'spawn-failed' ? 0 : 1))
  script.do({ type: 'must-wait', reason: 'worker_tried_before', detail: '' })
}

describe('the attempt limit', () => {
  const demand = { resources: { gpus: 1 } }
  const retries = { max: 1, failedOn: [] }
  const yielded = { ...endedBy('cancelled'), ...STOP_CAUSE_OUTCOMES['gpu-yielded'] }

  it.each([
    ['on a named machine', {}, WORKER],
    ['on any machine', { on: undefined }, WORKER],
    ['with --fallback wait', { fallback: 'wait' }, WORKER],
    ['at its submitter', {}, HOME],
    ['while attached at its submitter', { attached: true }, HOME],
  ] as const)('spares a task that yields its GPU 200 times %s', (_, options, peer) => {
    const script = submit({ demand, retries, ...options })
    for (let count = 0; count < 200; count++) attempt(script, yielded, peer)
    attempt(script, endedBy('guardian-lost'), WORKER)
    expect(script.task.record).toMatchObject({ state: 'queued', starts: 201, retries })
    expect(script.task.record.runs).toHaveLength(LIMITS.taskHistoryMax)
  })

  it.each([
    ['spares shutdowns of a task with retries', { retries, fallback: 'none' }, 'node-stopping', 30],
    ['counts crashes', { retries, fallback: 'none' }, 'worker-restarted', LIMITS.taskAttemptsMax],
    ['ends a plain task that shuts its machine down', { demand }, 'node-stopping', LIMITS.taskAttemptsMax],
  ] as const)('%s', (_, options, cause, starts) => {
    const script = submit(options)
    for (let count = 0; count < 30; count++) attempt(script, endedBy(cause))
    expect(script.task.record.starts).toBe(starts)
  })
})
