import { describe, expect, test } from 'vitest'
import type { Reason } from '../../src/base/index.ts'
import {
  type Candidate,
  explainPlacement,
  type PlacementPlan,
  type PlacementPolicy,
  planPlacement,
} from '../../src/placement/index.ts'
import { ATTIC, candidate, DESK, HERE, OPEN, peer, task } from './support.ts'

function reasonsOf(plan: PlacementPlan, node: string): readonly Reason[] | undefined {
  return plan.verdicts.find((verdict) => verdict.nodeId === node)?.reasons
}

/** Nothing speaks against the node. */
const FITS = { eligible: true, conditions: [], score: { load: 0, link: 0, fit: 0, owner: 0 } }

describe('where a task runs', () => {
  test('a node with another protocol is waited for like one that is off, and the wait says why', () => {
    const otherProtocol = 'attic runs another populi'
    const attic = candidate('attic', {
      status: 'unseen',
      connected: false,
      machine: undefined,
      otherProtocol,
    })
    const plan = planPlacement(task('1', 'attic'), [HERE, attic], OPEN)
    expect(plan).toMatchObject({ reason: 'worker_outdated', nearest: { detail: otherProtocol } })
    expect(plan.verdicts[0]?.conditions).toContain(otherProtocol)
  })

  test('a Mac is no place for its own task, for a schedule that it wrote, or for a group', () => {
    const mac = { ...HERE, runsNoCommands: true }
    expect(planPlacement(task(), [mac], OPEN)).toMatchObject({ surface: 'none', reason: 'no_eligible_node' })
    expect(planPlacement(task(), [mac, { ...DESK, status: 'dead' }], OPEN).reason).toBe('worker_not_alive')
    const author = { ...ATTIC, runsNoCommands: true }
    const plan = planPlacement(task('1', 'attic'), [HERE, author], { ...OPEN, author: ATTIC.peer })
    expect(plan).toMatchObject({ surface: 'none', reason: 'worker_runs_no_commands' })
    expect(planPlacement({ ...task(), group: { size: 2 } }, [HERE, author], OPEN).surface).toBe('none')
  })

  test('a node without enough room for the files is not chosen, and one that says nothing of its room is', () => {
    const work = { ...task(), hasFiles: true, filesBytes: 9_700_000_000 }
    const full = candidate('attic', { filesFreeBytes: 6_000_000_000 })
    expect(planPlacement(work, [HERE, full, DESK], OPEN)).toMatchObject({ nodeId: 'desk' })
    const { verdicts } = planPlacement(work, [HERE, full], OPEN)
    expect(verdicts[0]).toMatchObject({
      reasons: ['room_missing'],
      conditions: ['the task brings 9.7 GB of files, but attic has room for 6.0 GB'],
    })
    expect(planPlacement(work, [{ ...full, filesFreeBytes: work.filesBytes }, HERE], OPEN)).toMatchObject({
      nodeId: 'attic',
    })
  })

  test('an eligible other node comes before this one', () => {
    const plan = planPlacement(task(), [HERE, ATTIC], OPEN)
    expect(plan).toEqual({
      surface: 'lan',
      peer: ATTIC.peer,
      nodeId: 'attic',
      reason: 'populi_remote_lease_hold',
      verdicts: [
        { ...FITS, peer: ATTIC.peer, nodeId: 'attic', reasons: ['populi_remote_lease_hold'] },
        { ...FITS, peer: HERE.peer, nodeId: 'here', reasons: ['local_is_last_resort'] },
      ],
    })
  })

  test('without another eligible node it runs here', () => {
    const plan = planPlacement(task(), [HERE, candidate('attic', { connected: false })], OPEN)
    expect(plan).toMatchObject({ surface: 'local', nodeId: 'here', reason: 'local_queue_default' })
    expect(reasonsOf(plan, 'here')).toEqual(['local_queue_default'])
  })

  test('after an attempt elsewhere it runs here with the reason of the fallback', () => {
    const plan = planPlacement(task(), [HERE, ATTIC], { ...OPEN, exclude: new Set([ATTIC.peer]) })
    expect(plan).toMatchObject({ surface: 'local', reason: 'local_queue_fallback_after_remote_relay_error' })
    expect(reasonsOf(plan, 'attic')).toEqual(['worker_tried_before'])
  })

  test('after an attempt on one node another one is tried first', () => {
    const plan = planPlacement(task(), [HERE, ATTIC, DESK], { ...OPEN, exclude: new Set([ATTIC.peer]) })
    expect(plan).toMatchObject({ surface: 'lan', nodeId: 'desk', reason: 'populi_remote_lease_hold' })
  })

  test('when this node was tried as well, nobody is left', () => {
    const plan = planPlacement(task(), [HERE, ATTIC], { ...OPEN, exclude: new Set([ATTIC.peer, HERE.peer]) })
    expect(plan).toMatchObject({
      surface: 'none',
      reason: 'worker_tried_before',
      nearest: { nodeId: 'attic' },
    })
    expect(plan.verdicts.every((verdict) => !verdict.eligible)).toBe(true)
  })

  test('the node with the fewest running tasks is taken', () => {
    const plan = planPlacement(
      task(),
      [HERE, candidate('attic', { runningTasks: 2 }), candidate('desk', { runningTasks: 1 })],
      OPEN,
    )
    expect(plan).toMatchObject({ nodeId: 'desk' })
    expect(reasonsOf(plan, 'attic')).toEqual(['busier_than_chosen'])
  })

  test('equal nodes share the work: 3 nodes, 3000 tasks, a third each', () => {
    const shares = new Map<string, number>()
    for (let index = 0; index < 3000; index += 1) {
      const plan = planPlacement(task(String(index + 1)), [HERE, ATTIC, DESK, candidate('nas')], OPEN)
      if (plan.surface !== 'lan') throw new TypeError('placed here')
      shares.set(plan.nodeId, (shares.get(plan.nodeId) ?? 0) + 1)
      const reasons = plan.verdicts.flatMap((verdict) => verdict.reasons)
      expect(reasons.filter((reason) => reason === 'equal_to_chosen')).toHaveLength(2)
    }
    for (const node of ['attic', 'desk', 'nas']) {
      expect(shares.get(node)).toBeGreaterThan(900)
      expect(shares.get(node)).toBeLessThan(1100)
    }
  })

  test('a node that goes away moves only its own tasks', () => {
    for (let index = 0; index < 200; index += 1) {
      const all = planPlacement(task(String(index + 1)), [HERE, ATTIC, DESK, candidate('nas')], OPEN)
      const fewer = planPlacement(task(String(index + 1)), [HERE, ATTIC, DESK], OPEN)
      if (all.surface === 'lan' && all.nodeId !== 'nas') expect(fewer).toMatchObject({ nodeId: all.nodeId })
    }
  })

  test('a function runs only where it is registered, and says so of the others', () => {
    const able = candidate('desk', { functions: ['resize', 'add'], runningTasks: 7 })
    const plan = planPlacement(task('1', undefined, 'add'), [HERE, ATTIC, able], OPEN)
    expect(plan).toMatchObject({ surface: 'lan', nodeId: 'desk' })
    expect(reasonsOf(plan, 'attic')).toEqual(['function_not_registered'])
    expect(reasonsOf(plan, 'here')).toEqual(['function_not_registered'])
  })

  test('a function that is registered nowhere runs nowhere; one of this node alone runs here', () => {
    expect(planPlacement(task('1', undefined, 'add'), [HERE, ATTIC], OPEN)).toMatchObject({
      surface: 'none',
      reason: 'no_eligible_node',
    })
    expect(planPlacement(task('1', 'attic', 'add'), [HERE, ATTIC], OPEN)).toMatchObject({
      surface: 'none',
      reason: 'function_not_registered',
    })
    const here = candidate('here', { self: true, functions: ['add'] })
    expect(planPlacement(task('1', undefined, 'add'), [here, ATTIC], OPEN)).toMatchObject({
      surface: 'local',
    })
  })

  test('a command asks for no function', () => {
    expect(planPlacement(task(), [HERE, candidate('attic', { functions: [] })], OPEN)).toMatchObject({
      nodeId: 'attic',
    })
  })

  test('candidates without this node are a defect of the caller', () => {
    expect(() => planPlacement(task(), [ATTIC], OPEN)).toThrow('one candidate is this node')
  })
})

describe('a node that was asked for by name', () => {
  test('is taken although others are less busy', () => {
    const plan = planPlacement(
      task('1', 'attic'),
      [HERE, candidate('attic', { runningTasks: 9 }), DESK],
      OPEN,
    )
    expect(plan).toMatchObject({ surface: 'lan', nodeId: 'attic', reason: 'requested_node' })
    expect(reasonsOf(plan, 'desk')).toEqual(['not_requested_node'])
    expect(reasonsOf(plan, 'here')).toEqual(['not_requested_node'])
  })

  test('can be this one, also with remote execution switched off', () => {
    const plan = planPlacement(task('1', 'here'), [HERE, ATTIC], { ...OPEN, remoteExecuteEnabled: false })
    expect(plan).toMatchObject({ surface: 'local', nodeId: 'here', reason: 'requested_node' })
    expect(reasonsOf(plan, 'attic')).toEqual(['not_requested_node', 'remote_execute_disabled'])
  })

  test('and is not eligible: the task is not placed, and never silently elsewhere', () => {
    const plan = planPlacement(task('1', 'attic'), [HERE, candidate('attic', { status: 'dead' }), DESK], OPEN)
    expect(plan).toMatchObject({ surface: 'none', reason: 'worker_not_alive' })
    expect(plan).not.toHaveProperty('nodeId')
  })

  test('and does not exist: the plan says so', () => {
    const plan = planPlacement(task('1', 'cabin'), [HERE, ATTIC], OPEN)
    expect(plan).toMatchObject({ surface: 'none', reason: 'requested_node_unknown' })
    expect(plan.verdicts).toHaveLength(2)
  })
})

describe('what stands against another node', () => {
  const cases: readonly [Reason, Partial<Candidate>, Partial<PlacementPolicy>][] = [
    ['remote_execute_disabled', {}, { remoteExecuteEnabled: false }],
    ['lease_gating_disabled', {}, { leaseGatingEnabled: false }],
    ['worker_not_alive', { status: 'dead' }, {}],
    ['worker_not_alive', { status: 'left' }, {}],
    ['worker_not_alive', { status: 'unseen' }, {}],
    ['worker_suspect', { status: 'suspect' }, {}],
    ['worker_not_connected', { connected: false }, {}],
    ['worker_refuses_remote', { remoteExecute: false }, {}],
    ['worker_outdated', { otherProtocol: 'attic runs another populi' }, {}],
    ['worker_is_submitter', { isSubmitter: true, remoteExecute: false }, {}],
    ['quarantined', { barredBy: 'quarantined' }, {}],
    ['maintenance', { barredBy: 'maintenance' }, {}],
    ['retired', { barredBy: 'retired' }, {}],
    ['worker_tried_before', {}, { exclude: new Set([peer('attic')]) }],
  ]
  test.each(cases)('%s: %o %o', (reason, fields, policy) => {
    const plan = planPlacement(task(), [HERE, candidate('attic', fields)], { ...OPEN, ...policy })
    expect(plan.surface).toBe('local')
    expect(reasonsOf(plan, 'attic')).toEqual([reason])
  })

  test('a machine with the role worker gets no task whose caller runs its answers', () => {
    const nodes = [HERE, candidate('attic', { hasWorkerRole: true })]
    expect(reasonsOf(planPlacement(task(), nodes, OPEN), 'attic')).not.toContain('worker_not_trusted')
    expect(reasonsOf(planPlacement({ ...task(), adminsOnly: true }, nodes, OPEN), 'attic')).toEqual([
      'worker_not_trusted',
    ])
  })

  test('an admin order stands against this node as well', () => {
    const plan = planPlacement(task(), [candidate('here', { self: true, barredBy: 'maintenance' })], OPEN)
    expect(plan).toMatchObject({ surface: 'none', reason: 'maintenance', nearest: { nodeId: 'here' } })
    expect(reasonsOf(plan, 'here')).toEqual(['maintenance'])
  })

  test('nothing else stands against this node', () => {
    const here = candidate('here', { self: true, status: 'left', connected: false, remoteExecute: false })
    const plan = planPlacement(task(), [here], {
      ...OPEN,
      remoteExecuteEnabled: false,
      leaseGatingEnabled: false,
    })
    expect(plan).toMatchObject({ surface: 'local', reason: 'local_queue_default' })
  })

  test('all of it is told, not only the first', () => {
    const attic = candidate('attic', { status: 'suspect', connected: false, remoteExecute: false })
    const policy = {
      ...OPEN,
      remoteExecuteEnabled: false,
      leaseGatingEnabled: false,
      exclude: new Set([attic.peer]),
    }
    expect(reasonsOf(planPlacement(task('1', 'desk'), [HERE, attic], policy), 'attic')).toEqual([
      'not_requested_node',
      'worker_tried_before',
      'remote_execute_disabled',
      'lease_gating_disabled',
      'worker_suspect',
      'worker_not_connected',
      'worker_refuses_remote',
    ])
  })
})

describe('explain', () => {
  test('gives the decision and one aligned line for each candidate', () => {
    const cabin = candidate('cabin', { status: 'suspect', connected: false })
    const desk = candidate('desk', { runningTasks: 3 })
    expect(explainPlacement(planPlacement(task(), [HERE, ATTIC, cabin, desk], OPEN))).toMatchInlineSnapshot(`
      "attic (lan): the node is the best one for the task and runs it under a lease
        attic  yes: the node is the best one for the task and runs it under a lease
        cabin  no:  the node did not answer a moment ago, so it gets no new tasks; the node has no connection to the node where the task was submitted
        desk   yes: the node could run the task, but it has fewer idle cores or more tasks than the chosen node
        here   yes: the node could run the task, but other nodes are preferred to the one where it was submitted"
    `)
  })

  test('says why a task was not placed', () => {
    expect(
      explainPlacement(
        planPlacement(task('1', 'attic'), [HERE, candidate('attic', { connected: false })], OPEN),
      ),
    ).toMatchInlineSnapshot(`
      "not placed: the node has no connection to the node where the task was submitted
        attic  no:  the node has no connection to the node where the task was submitted
        here   no:  the task was submitted for another node"
    `)
  })
})
