import { describe, expect, it } from 'vitest'
import { type NodeId, unixMs } from '../../src/base/index.ts'
import type { SubmitterEvent, TaskRecord } from '../../src/task/index.ts'
import {
  endedBy,
  granted,
  HOME,
  L1,
  L2,
  OTHER,
  refusal,
  restarted,
  result,
  SubmitterScript,
  started,
  WORKER,
} from './support.ts'

const GPU: Partial<TaskRecord> = { demand: { resources: { gpus: 1 } } }
const wait = (reason: 'gpu_leased' | 'gpu_missing'): SubmitterEvent => ({
  type: 'must-wait',
  reason,
  detail: `attic: ${reason}`,
})
const placed = (peer = WORKER): SubmitterEvent => ({
  type: 'placed',
  peer,
  nodeId: 'worker' as NodeId,
  reason: 'populi_remote_lease_hold',
})

function waiting(options: Partial<TaskRecord> = GPU): SubmitterScript {
  const script = new SubmitterScript(options)
  script.do({ type: 'submitted' })
  script.do(wait('gpu_leased'))
  return script
}

describe('a task that no node has room for', () => {
  it('waits in the queue, on disk, with its reason', () => {
    const script = new SubmitterScript(GPU)
    script.do({ type: 'submitted' })
    expect(script.names(wait('gpu_leased'))).toEqual(['journal', 'changed'])
    expect(script.written).toMatchObject({ state: 'queued', reason: 'gpu_leased' })
  })

  it('reports what it waits for when that has changed, and not at every attempt to place it', () => {
    const script = waiting()
    expect(script.names(wait('gpu_leased'))).toEqual([])
    expect(script.names(wait('gpu_missing'))).toEqual(['journal', 'changed'])
    expect(script.task.record).toMatchObject({ state: 'queued', reason: 'gpu_missing' })
    expect(script.names({ type: 'unplaceable', reason: 'no_eligible_node', detail: '' })).toEqual([])
  })

  it('takes the place that is found for it', () => {
    const script = waiting()
    expect(script.names(placed())).toEqual(['changed', 'request-lease'])
    expect(script.state).toBe('leasing')
  })

  it('can be cancelled, and ends at its deadline', () => {
    const cancelled = waiting()
    cancelled.do({ type: 'cancel-requested' })
    expect(cancelled.state).toBe('cancelled')
    const late = waiting({ ...GPU, deadlineUnixMs: unixMs(1000) })
    late.now = 1000
    late.do(wait('gpu_leased'))
    expect(late.task.record).toMatchObject({ state: 'failed', reason: 'timed_out' })
  })

  it('is placed again after a restart of its node', () => {
    const script = restarted(waiting())
    expect(script.recovery).toContainEqual({ type: 'place', exclude: [], patient: true })
  })

  it('asks nodes that refused it again after the wait', () => {
    const script = waiting()
    script.do(placed())
    script.do(granted(L1))
    expect(script.say(WORKER, refusal(L1, 'gpu_leased'))).toContainEqual({
      type: 'place',
      exclude: [WORKER],
      patient: false,
    })
    script.do(wait('gpu_leased'))
    expect(script.task.record.refusedBy).toEqual([])
  })
})

describe('a task that asks for resources', () => {
  function running(options: Partial<TaskRecord> = GPU): SubmitterScript {
    const script = new SubmitterScript(options)
    script.place()
    script.do(granted(L1))
    script.say(WORKER, started(L1))
    return script
  }

  it('does not run at home because its worker is lost: it is placed again once no node executes it', () => {
    const script = running()
    script.do({ type: 'peer-lost', peer: WORKER })
    expect(script.state).toBe('fallback')
    const effects = script.names(granted(L2))
    expect(effects).toEqual(['journal', 'changed', 'place', 'take-back-lease'])
    expect(script.task.record.refusedBy).toEqual([WORKER])
    script.do(placed(OTHER))
    expect(script.task.record.attempt).toMatchObject({ peer: OTHER })
  })

  it('fails when it may run on no other node', () => {
    const script = running({ ...GPU, fallback: 'none' })
    script.say(WORKER, result(L1, endedBy('node-stopping')))
    expect(script.task.record).toMatchObject({ state: 'failed', reason: 'worker_lost' })
  })

  it('is offered to every node, including home', () => {
    const script = new SubmitterScript(GPU)
    script.place()
    for (const peer of [WORKER, OTHER, HOME]) {
      script.do(placed(peer))
      script.do(granted(L1))
      script.say(peer, refusal(L1, 'gpu_leased'))
      expect(script.state).toBe('placing')
    }
    expect(script.task.record.refusedBy).toEqual([WORKER, OTHER, HOME])
  })

  it('waits for an authority instead of running at home, where it was not placed', () => {
    const script = new SubmitterScript(GPU)
    script.place()
    expect(script.names({ type: 'lease-unavailable', detail: 'no leader' })).toEqual([
      'history-added',
      'request-lease',
    ])
    const home = new SubmitterScript(GPU)
    home.place(HOME, 'home')
    expect(home.names({ type: 'lease-unavailable', detail: 'no leader' })).toContain('send')
  })
})
