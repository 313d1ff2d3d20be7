import { expect, test } from 'vitest'
import { buildHostRunResponse } from '../../../src/features/schedules/node/run-host.ts'
import { buildTaskView } from '../../../src/node/submitter/task-views.ts'
import { endedBy, exited, L1, result, SubmitterScript, WORKER } from '../../task/support.ts'

const NIGHT_MS = 8 * 3_600_000

test.each([
  ['completed', exited(0)],
  ['cancelled', { ...endedBy('cancelled'), isCancelledHere: true as const }],
])('a task that was %s while its submitter slept shows its real end', (state, outcome) => {
  const script = new SubmitterScript()
  script.run()
  script.now += 4999 + NIGHT_MS
  script.say(WORKER, { ...result(L1, outcome), ended_ago_ms: NIGHT_MS } as never)

  const { record } = script.task
  expect(buildTaskView(record)).toMatchObject({ state, endedUnixMs: script.now - NIGHT_MS })
  expect(buildHostRunResponse(record)).toMatchObject({ result: { tookMs: 5000 } })
})

test('a completed run of a schedule names the programs that it had left running, without their arguments', () => {
  const script = new SubmitterScript()
  script.run()
  script.say(WORKER, result(L1, { ...exited(0), left: [{ pid: 7, command: 'server --token abc' }] }))

  expect(buildHostRunResponse(script.task.record)).toMatchObject({
    result: { state: 'completed', why: 'ended what the command had left running: server' },
  })
})
