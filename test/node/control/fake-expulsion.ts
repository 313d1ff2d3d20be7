import { type NodeId, nodeId } from '../../../src/base/index.ts'
import type {
  ExpulsionPlanView,
  ExpulsionRequest,
  ExpulsionView,
} from '../../../src/node/control/views/expulsion-view.ts'

const [DESK, ATTIC]: readonly [NodeId, NodeId] = [nodeId('desk'), nodeId('attic')]

const PLAN: ExpulsionPlanView = {
  machines: [
    {
      node: ATTIC,
      self: false,
      isOut: false,
      isAdmin: true,
      isVoter: true,
      lastSeenAgoMs: 2_400_000,
      lastAddress: '100.88.1.4',
    },
  ],
  newcomers: [],
  returning: [],
  votes: 'enough',
  missingVoters: [],
  takeover: undefined,
}

const OUTCOME: ExpulsionView = {
  expelled: [ATTIC],
  confirmed: [DESK],
  silent: [],
  outdated: [],
  tasks: 0,
  invites: 0,
  leasesEndInMs: 0,
  orders: [],
  returning: [],
  isHeard: true,
  repeatOn: undefined,
  votes: 'enough',
  missingVoters: [],
  takeover: undefined,
}

/** A machine that has been lost. */
export class FakeExpulsion {
  plan = PLAN
  outcome = OUTCOME
  readonly asked: ExpulsionRequest[] = []

  async give(request: ExpulsionRequest): Promise<ExpulsionView> {
    this.asked.push(request)
    return this.outcome
  }
}
