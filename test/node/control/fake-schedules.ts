import type { NodeControl } from '../../../src/node/control/index.ts'

/** A mesh without schedules. Tests of schedules put the calls of a node here. */
export class FakeSchedules {
  schedules: NodeControl['schedules'] = async () => ({ schedules: [], noLeaderSinceUnixMs: undefined })
  scheduleLogs: NodeControl['scheduleLogs'] = async () => undefined
}
