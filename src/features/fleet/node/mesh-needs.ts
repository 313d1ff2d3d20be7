/** What every admin knows: the votes, schedules, invites and rules that need a given machine. */
import { momentText } from '../../../base/values/index.ts'
import type { ScheduleView } from '../../schedules/spec.ts'
import type { Need } from '../spec.ts'
import type { FleetContext, Machine } from './fleet-context.ts'

export function needsForVote({ node, self, book }: FleetContext, { peer, nodeId }: Machine): readonly Need[] {
  const { voters } = node.core.status.committedConfiguration
  const others = voters.filter((voter) => voter !== peer)
  const missing = others.filter((voter) => voter !== self.peer && !node.membership.isThere(voter))
  if (!voters.includes(peer) || 2 * (others.length - missing.length) > voters.length) return []
  return [
    {
      ...{ kind: 'vote', name: nodeId, when: 'off' },
      message: `the voters have no majority without ${nodeId}, so tasks that are not bound and schedules without --on stop`,
      hint:
        missing.length > 0
          ? `start ${missing.map((voter) => book.nameOf(voter)).join(' or ')}`
          : `let three machines vote, or give ${nodeId} the fleet role workstation, so that another admin takes its vote`,
    },
  ]
}

export function needsForSchedule(
  { nodeId }: Machine,
  { name, machines, author, paused, settings }: ScheduleView,
): readonly Need[] {
  const about = { kind: 'schedule', name } as const
  if (machines.length === 1 && machines[0] === nodeId) {
    const message = `only ${nodeId} can run the schedule ${name}`
    return [{ ...about, when: paused ? 'removed' : 'off', message, hint: howToShare(name, settings) }]
  }
  if (author !== nodeId) return []
  const message = `the schedule ${name} ends with its author ${nodeId}`
  const hint = `use \`populi schedule adopt ${name}\` on another admin`
  return [{ ...about, when: 'removed', message, hint }]
}

/** Says how a schedule that only one machine can run gets a second one. */
function howToShare(name: string, settings: ScheduleView['settings']): string {
  const replace = `\`populi schedule add ${name} --replace …\``
  if (settings?.on !== undefined) return `write it without \`--on\`, with ${replace} or in mesh.toml`
  const paths = settings?.demand.resources?.paths ?? []
  if (paths.length > 0) return `add ${paths.join(', ')} to \`[paths]\` of another machine that lends itself`
  return `let another machine that fits lend itself, or change the schedule with ${replace}`
}

export const needsForInvites = ({ node }: FleetContext, { peer, nodeId }: Machine): readonly Need[] =>
  node.expulsions
    .openInvites()
    .filter(({ by }) => by === peer)
    .map(({ inviteId, expiresUnixMs }) => ({
      ...{ kind: 'invite', name: inviteId, when: 'off' },
      message: `only ${nodeId} can answer an invite that is open until ${momentText(expiresUnixMs)}`,
      hint: 'use the invite first, or let it expire',
    }))

export function needsForRules({ node }: FleetContext, { peer, nodeId }: Machine): readonly Need[] {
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
