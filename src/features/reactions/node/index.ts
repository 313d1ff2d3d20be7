/** Connects the rules of `populi.toml` with the parts of the node that they watch and use. */

import { hasBattery } from '../../../node/battery/index.ts'
import type { WholeConfig } from '../../../node/config/index.ts'
import type { Control } from '../../../node/control/control.ts'
import { CORE_CALLS } from '../../../node/control/core-calls.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import type { OpenedNode } from '../../../node/open-node.ts'
import { Reactions, type ReactionsInit } from './reactions.ts'
import { RuleControl } from './rule-control.ts'

export function createRules(
  opened: OpenedNode,
  node: MeshNode,
  readConfig: () => WholeConfig,
  control: Control,
): RuleControl {
  const { deviceClass } = opened.config
  const init: ReactionsInit = {
    ...opened,
    logger: opened.logger.child({ room: 'reactions' }),
    meta: opened.stores.meta,
    rpc: node.rpc,
    isLaptop: deviceClass === undefined ? hasBattery() : deviceClass.toLowerCase() === 'laptop',
    members: () => node.membership.members(),
    refreshRecord: () => node.membership.refreshRecord(),
    noticeSleep: () => void node.absences.recentMs(),
    isUnfetched: (id) => [...node.worker.book.ended].some(({ task }) => String(task.record.taskId) === id),
    controlFor: (who) => control.as(who, CORE_CALLS),
  }
  return new RuleControl(
    { ...opened, ...init, role: node.rights.role ?? 'admin', readConfig },
    new Reactions(init),
  )
}
