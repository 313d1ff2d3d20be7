import { describe, expect, it } from 'vitest'
import { type LeaseId, LIMITS, nodeId } from '../../src/base/index.ts'
import { checkRestartRequest } from '../../src/node/submitter/new-task.ts'
import type { Outcome, TaskRecord } from '../../src/task/index.ts'
import { STOP_CAUSE_OUTCOMES } from '../../src/task/stop-causes.ts'
import { endedBy, exited, granted, HOME, restarted, result, SubmitterScript, WORKER } from './support.ts'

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

describe('a task for a named machine whose lease ran out before the start', () => {
  function nodesExcludedAfter(script: SubmitterScript, outcome: Outcome) {
    const lease = (script.task.record.attempts + 1) as LeaseId
    script.do({ type: 'placed', peer: WORKER, nodeId: nodeId('worker'), reason: 'requested_node' })
    script.do({ ...granted(lease), binding: { cause: 'named_node' } })
    return script.say(WORKER, result(lease, outcome, 0)).find((effect) => effect.type === 'place')?.exclude
  }

  it('tries that machine again at once, and waits after the second time', () => {
    const script = submit({ fallback: 'none' })
    expect(nodesExcludedAfter(script, endedBy('lease-lost'))).toEqual([])
    expect(nodesExcludedAfter(script, endedBy('lease-lost'))).toEqual([WORKER])
  })

  it('waits if the machine was stopping instead', () => {
    expect(nodesExcludedAfter(submit({ fallback: 'none' }), endedBy('node-stopping'))).toEqual([WORKER])
  })
})

describe('--restart always', () => {
  const demand = { resources: { restart: 'always' as const } }

  function pauseAfter(script: SubmitterScript, outcome: Outcome): number {
    attempt(script, outcome)
    const ms = script.task.record.restartPause?.ms ?? 0
    script.now += ms
    script.do({ type: 'hold-checked' })
    return ms
  }

  it('doubles the pause up to a limit, and resets it after a long run', () => {
    const script = submit({ demand })
    const seconds = Array.from({ length: 11 }, () => pauseAfter(script, exited(1)) / 1000)
    expect(seconds).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300])
    expect(pauseAfter(script, { ...exited(1), ranMs: LIMITS.restartPauseMsMax })).toBe(1000)
    expect(pauseAfter(script, endedBy('guardian-lost'))).toBe(2000)
    expect(pauseAfter(script, endedBy('worker-restarted'))).toBe(0)
  })

  it('keeps a small record over 3,000 attempts with all kinds of ends', () => {
    const script = submit({ demand })
    const causes = ['spawn-failed', 'guardian-lost', 'node-stopping', 'worker-restarted'] as const
    for (let round = 0; round < 500; round++)
      for (const outcome of [exited(0), exited(1), ...causes.map(endedBy)]) pauseAfter(script, outcome)
    expect(restarted(script).task.record).toMatchObject({ attempts: 3000, finalResults: 0 })
    expect(JSON.stringify(script.written).length).toBeLessThan(25_000)
  })

  it.each([
    ['the first start fails', endedBy('spawn-failed')],
    ['its deadline has passed', endedBy('timeout')],
    ['a process may be left', { ...exited(1), quiet: false }],
  ])('fails when %s', (_, outcome) => {
    const script = submit({ demand })
    attempt(script, outcome)
    expect(script.state).toBe('failed')
  })

  it('is refused without --on, and with an option that contradicts it', () => {
    const request = { argv: ['true'], env: {}, demand, cwd: undefined, on: undefined, timeoutMs: undefined }
    expect(() => checkRestartRequest(request)).toThrow('--on')
    expect(() => checkRestartRequest({ ...request, on: 'desk', retries: 1 })).toThrow('--retries')
  })
})
