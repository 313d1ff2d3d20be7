/** Connects the rules of `populi.toml` with the parts of the node that they watch and use. */

import { hasBattery } from './battery/index.ts'
import type { WholeConfig } from './config/index.ts'
import type { Control } from './control/control.ts'
import { CORE_CALLS } from './control/core-calls.ts'
import type { MeshNode } from './mesh-node.ts'
import type { OpenedNode } from './open-node.ts'
import { Reactions, type ReactionsInit } from './reactions/reactions.ts'
import { RuleControl } from './reactions/rule-control.ts'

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
