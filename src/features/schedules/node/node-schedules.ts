/** Commands that the mesh runs by itself at given times (docs/guides/schedules.md). This file puts the parts together. */
import { type Identity, orderKeysOf } from '../../../node/identity/index.ts'
import type { OrderKeys } from '../../../node/members/order-judge.ts'
import { OwnSchedules } from './own-schedules.ts'
import { RunHost } from './run-host.ts'
import { RunOutput } from './run-output.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { ScheduleLeader } from './schedule-leader.ts'
import { ScheduleRequests } from './schedule-requests.ts'

interface NodeSchedulesInit extends Omit<ScheduleContext, 'self' | 'keys' | 'node' | 'meta'> {
  readonly stores: Pick<ScheduleContext, 'meta'>
  readonly identity: Identity
  readonly orderKeys?: OrderKeys
}

export class NodeSchedules {
  readonly leader: ScheduleLeader
  readonly host: RunHost
  readonly own: OwnSchedules
  readonly requests: ScheduleRequests
  readonly output: RunOutput

  constructor(init: NodeSchedulesInit, node: ScheduleContext['node']) {
    const { identity, orderKeys: keys = orderKeysOf(identity.key, 'schedule') } = init
    const logger = init.logger.child({ room: 'schedules' })
    const context: ScheduleContext = {
      ...init,
      self: identity.peerId,
      meta: init.stores.meta,
      keys,
      logger,
      node,
    }
    this.leader = new ScheduleLeader(context)
    this.host = new RunHost(context, () => this.own)
    this.own = new OwnSchedules(context, this.host)
    this.requests = new ScheduleRequests(context, this.own)
    this.output = new RunOutput(context, this.requests)
  }

  /** The leader may have changed. */
  observe(leads: boolean): void {
    this.leader.lead(leads)
    this.requests.observe()
  }
}
