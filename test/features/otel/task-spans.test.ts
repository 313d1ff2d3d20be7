import { expect, test } from 'vitest'
import { nodeId, present } from '../../../src/base/index.ts'
import { taskSpans } from '../../../src/features/otel/node/task-spans.ts'
import { parseTraceparent } from '../../../src/task/index.ts'
import {
  endedBy,
  exited,
  granted,
  HOME,
  L1,
  L2,
  restarted,
  result,
  SubmitterScript,
  started,
  WORKER,
} from '../../task/support.ts'

const spansOf = ({ task: { record } }: SubmitterScript) =>
  taskSpans(record, present(parseTraceparent(record.traceparent), 'a trace'))

/** One line for each span: name, times, node, lease, reason and failure. Children are indented. */
function treeOf(script: SubmitterScript, parent?: string): readonly string[] {
  return spansOf(script)
    .filter(({ parentSpanId }) => parentSpanId === parent)
    .flatMap(({ name, spanId, startUnixMs, endUnixMs, attributes: of, failure }) => {
      const facts = [
        of['populi.node'],
        of['populi.lease.id'],
        of['populi.placement.reason'] ?? of['populi.reason'],
      ]
      const line = [name, `${startUnixMs}-${endUnixMs}`, ...facts, failure && `!${failure}`]
        .filter(Boolean)
        .join(' ')
      return [line, ...treeOf(script, spanId).map((child) => `  ${child}`)]
    })
}

test('a task that waits and then fails shows why it waited, why it was placed, and its exit code', () => {
  const script = new SubmitterScript({ name: 'train' })
  script.do({ type: 'submitted' })
  script.do({ type: 'must-wait', reason: 'no_eligible_node', detail: 'attic is busy' })
  script.do({ type: 'placed', peer: WORKER, nodeId: nodeId('attic'), reason: 'requested_node' })
  script.do(granted(L1))
  script.say(WORKER, started(L1))
  script.say(WORKER, result(L1, exited(3)))
  expect(treeOf(script)).toMatchInlineSnapshot(`
    [
      "task train 1-7 attic 11 requested_node !exit_3",
      "  place 2-3 no_eligible_node",
      "  wait 3-4 no_eligible_node",
      "  lease 4-5 attic 11 requested_node",
      "  run true 5-7 attic 11 requested_node !exit_3",
      "    offer 5-6 attic 11 populi_remote_lease_hold",
    ]
  `)
  expect(spansOf(script).find(({ name }) => name === 'wait')?.attributes['populi.explanation']).toBe(
    'attic is busy',
  )
})

test('a lost worker: each attempt has a span with its own lease', () => {
  const script = new SubmitterScript()
  script.run()
  script.do({ type: 'peer-lost', peer: WORKER })
  script.do(granted(L2))
  script.say(HOME, result(L2, exited(0)))
  expect(treeOf(script)).toMatchInlineSnapshot(`
    [
      "task true 1-8 home 22 worker_lost",
      "  place 2-3 worker requested_node",
      "  lease 3-4 worker 11 requested_node",
      "  run true 4-7 worker 11 requested_node !worker_lost",
      "    offer 4-5 worker 11 populi_remote_lease_hold",
      "    fallback 6-7 worker 11 worker_lost !worker_lost",
      "  run true 7-8 home 22 worker_lost",
      "    offer 7-8 home 22 worker_lost",
    ]
  `)
})

test('a worker that comes back continues in the same span', () => {
  const script = new SubmitterScript()
  script.run()
  script.do({ type: 'peer-lost', peer: WORKER })
  script.say(WORKER, started(L1))
  script.say(WORKER, result(L1, exited(0)))
  expect(treeOf(script)).toMatchInlineSnapshot(`
    [
      "task true 1-8 worker 11 requested_node",
      "  place 2-3 worker requested_node",
      "  lease 3-4 worker 11 requested_node",
      "  run true 4-8 worker 11 requested_node",
      "    offer 4-5 worker 11 populi_remote_lease_hold",
      "    fallback 6-7 worker 11 worker_lost !worker_lost",
    ]
  `)
})

test('a cancel across a restart of the submitter has its whole trace, and is no failure', () => {
  const before = new SubmitterScript({ attached: false })
  before.run()
  before.do({ type: 'cancel-requested' })
  const script = restarted(before)
  script.say(WORKER, result(L1, endedBy('cancelled')))
  expect(treeOf(script)).toMatchInlineSnapshot(`
    [
      "task true 1-8 worker 11 requested_node",
      "  place 2-3 worker requested_node",
      "  lease 3-4 worker 11 requested_node",
      "  run true 4-8 worker 11 requested_node",
      "    offer 4-5 worker 11 populi_remote_lease_hold",
      "  cancel 6-8 11",
    ]
  `)
})

test('a task hangs below the span of its caller, and tells nothing of arguments, variables and errors', () => {
  const command = { argv: ['/hunter2/curl', 'hunter2'] as [string, string], env: { KEY: 'hunter2' } }
  const script = new SubmitterScript({ continuesTrace: true, work: { command } })
  script.run()
  script.say(WORKER, result(L1, { ...exited(1), error: 'hunter2' }))
  expect(spansOf(script)[0]).toMatchObject({ name: 'task curl', parentSpanId: 'b7ad6b7169203331' })
  expect(JSON.stringify(spansOf(script))).not.toContain('hunter2')
})
