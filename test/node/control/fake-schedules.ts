import type { NodeControl } from '../../../src/node/control/index.ts'
import { FakeFleet } from './fake-fleet.ts'

/** A mesh without schedules. Tests of schedules put the calls of a node here. */
export class FakeSchedules extends FakeFleet {
  schedules: NodeControl['schedules'] = async () => ({ schedules: [], noLeaderSinceUnixMs: undefined })
  scheduleLogs: NodeControl['scheduleLogs'] = async () => undefined
}
