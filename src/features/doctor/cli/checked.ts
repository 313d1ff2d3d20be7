/** What was examined and what was not, so that "nothing is wrong" means something. Pure. */
import { ago, listed } from '../../../cli/render/index.ts'
import type { ExaminedMember } from '../spec.ts'
import type { Facts } from './facts.ts'
import type { Finding } from './finding.ts'
import { isRunning } from './path-findings.ts'

const namesOf = (members: readonly ExaminedMember[]): string => listed(members.map(({ node }) => node))

export function checkedText({ examined, about, status }: Facts): readonly string[] {
  const both = examined.members.filter(({ back }) => back !== undefined)
  const close = examined.members.some(({ machine }) => machine !== undefined)
  return [
    ...(both.length === 0
      ? []
      : [`the connections with ${namesOf(both)} in both directions, with short and long messages`]),
    'clocks, versions and votes',
    'orders, GPUs and schedules of the mesh',
    `disk, ${examined.machine.tailscale === undefined ? '' : 'Tailscale, '}rules and service of ${status.nodeId}`,
    ...(about !== undefined && close ? [`disk, GPUs and Tailscale of ${about}`] : []),
  ]
}

export function notesOf(facts: Facts, findings: readonly Finding[]): readonly string[] {
  const cautions = (facts.examined.cautions ?? []).map((caution) => `Warning: ${caution}.`)
  const unchecked = facts.isMeshOff
    ? ['The switch `mesh` is off, so the other machines were not checked.']
    : uncheckedText(facts, findings)
  return [...unchecked, ...cautions]
}

function uncheckedText({ examined, nodes }: Facts, findings: readonly Finding[]): readonly string[] {
  return examined.members.flatMap((member) => {
    const { node, isTooOld } = member
    const view = nodes.find(({ nodeId }) => nodeId === node)
    if (view !== undefined && !isRunning({ view, member })) {
      if (findings.some((one) => one.node === node && one.code.startsWith('node.'))) return []
      // A machine that refuses a connection is on.
      if (member.there.some(({ isNear, outcome }) => isNear && outcome === 'refused'))
        return [`The node of ${node} is stopped, so it was not checked.`]
      const seen = view.lastSeenAgoMs === undefined ? '' : ` (seen ${ago(view.lastSeenAgoMs)})`
      return [`${node} is off${seen}, so it was not checked.`]
    }
    if (!isTooOld) return []
    const version = view?.version ?? 'of an unknown version'
    return [
      `populi ${version} on ${node} is too old to call back, so only the direction from here was checked: update populi on ${node}.`,
    ]
  })
}
