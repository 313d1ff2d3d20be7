/** What every admin knows: the votes, schedules, invites and rules that need a given machine. */
import { momentText } from '../../base/values/index.ts'
import type { Need } from '../control/views/depends-view.ts'
import type { ScheduleView } from '../control/views/schedule-view.ts'
import type { FleetContext, Machine } from './fleet-context.ts'

export function ofVote({ node, self, book }: FleetContext, { peer, nodeId }: Machine): readonly Need[] {
  const { voters } = node.core.status.committedConfiguration
  const others = voters.filter((voter) => voter !== peer)
  const missing = others.filter((voter) => voter !== self.peer && !node.membership.isThere(voter))
  if (!voters.includes(peer) || 2 * (others.length - missing.length) > voters.length) return []
  return [
    {
      ...{ kind: 'vote', name: nodeId, when: 'off' },
      message: `the voters have no majority without ${nodeId}, so schedules and submitted tasks stop`,
      hint:
        missing.length > 0
          ? `start ${missing.map((voter) => book.nodeIdOf(voter) ?? voter).join(' or ')}`
          : `let three machines vote, or give ${nodeId} the fleet role workstation, so that another admin takes its vote`,
    },
  ]
}

export function ofSchedule(
  { nodeId }: Machine,
  { name, machines, author, paused }: ScheduleView,
): readonly Need[] {
  const about = { kind: 'schedule', name } as const
  const replace = `\`populi schedule add ${name} --replace …\``
  if (machines.length === 1 && machines[0] === nodeId) {
    const message = `only ${nodeId} can run the schedule ${name}`
    const hint = `let another machine that fits lend itself, or change the schedule with ${replace}`
    return [{ ...about, when: paused ? 'removed' : 'off', message, hint }]
  }
  if (author !== nodeId) return []
  const message = `the schedule ${name} ends with its author ${nodeId}`
  return [{ ...about, when: 'removed', message, hint: `use ${replace} on another admin` }]
}

export const ofInvites = ({ node }: FleetContext, { peer, nodeId }: Machine): readonly Need[] =>
  node.expulsions
    .openInvites()
    .filter(({ by }) => by === peer)
    .map(({ inviteId, expiresUnixMs }) => ({
      ...{ kind: 'invite', name: inviteId, when: 'off' },
      message: `only ${nodeId} can answer an invite that is open until ${momentText(expiresUnixMs)}`,
      hint: 'use the invite first, or let it expire',
    }))

export function ofRules({ node }: FleetContext, { peer, nodeId }: Machine): readonly Need[] {
  if (!node.membership.member(peer)?.record?.rules) return []
  const message = `the rules in the populi.toml of ${nodeId} act only while it is on`
  return [
    {
      kind: 'rules',
      name: nodeId,
      when: 'removed',
      message,
      hint: 'move the ones that matter to another machine',
    },
  ]
}
