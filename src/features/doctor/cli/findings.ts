/** Turns the facts about a running node and its mesh into findings, the worst first. */

import { REASONS } from '../../../base/index.ts'
import { formatNodeClockSkews, joinWithAnd } from '../../../cli/render/index.ts'
import type { WakeCheck } from '../../wake/spec.ts'
import { sleepLockRuleCommand, suspendRuleCommand } from '../polkit-rules.ts'
import type { MachineDiagnostics } from '../spec.ts'
import { buildFinding, type DoctorFacts, type Finding, findingFromError } from './finding.ts'
import { adaptFindingsToMacos } from './macos-findings.ts'
import { findNetworkProblems } from './path-findings.ts'
import { findWslProblems } from './wsl-findings.ts'

const DAY_MS = 24 * 3_600_000
/** How many days ahead an expiring Tailscale key is reported. Two weeks leave time to react, even during a holiday. */
const KEY_NOTICE_DAYS = 14

export function collectFindings(facts: DoctorFacts): readonly Finding[] {
  const { status, examined, about } = facts
  const memberMachine = examined.members.find(({ node }) => node === about)?.machine
  // Connection checks are skipped while this machine has disconnected on purpose.
  const isAway = facts.isMeshOff || examined.warnings.some(({ code }) => code === 'absence.away')
  const examinedHere = [
    ...(isAway ? [] : leaderFindings(facts)),
    ...examined.warnings.map((warning) => findingFromError(status.nodeId, warning)),
    ...(isAway ? [] : adaptFindingsToMacos(facts, findNetworkProblems(facts))),
    ...findWslProblems(facts),
    ...memberKeyFindings(facts),
    ...clockFindings(facts),
    ...machineFindings(facts, status.nodeId, examined.machine),
    ...(about === undefined || memberMachine === undefined
      ? []
      : machineFindings(facts, about, memberMachine)),
  ]
  return [...examinedHere, ...problemFindings(facts, examinedHere), ...serviceFindings(facts)]
}

/** Matches the status problems that the doctor does not repeat, because it has more detailed checks of its own. */
const EXAMINED = /^(authority\.|clock\.|link_)/

function problemFindings({ status, about }: DoctorFacts, found: readonly Finding[]): readonly Finding[] {
  return (status.problems ?? []).flatMap(
    ({ code, node = status.nodeId, subject, fault, errorLine, remedy }) => {
      const isFound = found.some(
        (one) => (one.code === code && one.node === node) || fault.startsWith(one.message),
      )
      if (isFound || EXAMINED.test(code) || (about !== undefined && node !== about && node !== status.nodeId))
        return []
      // Without a separate remedy, split the text at the first semicolon: warnings have the form "message; hint".
      const [message = '', hint = '`populi status` shows whether it lasts'] =
        remedy === undefined
          ? fault.split(/; (.*)/s)
          : [errorLine ? `${fault} (${errorLine})` : fault, remedy]
      return { code, node, message: subject === undefined ? message : `${subject}: ${message}`, hint }
    },
  )
}

function leaderFindings({ status, nodes }: DoctorFacts): readonly Finding[] {
  const { leader, voters } = status.authority
  if (leader !== undefined) return []
  const isThere = (name: string): boolean =>
    nodes.some(({ nodeId, status: state, self }) => nodeId === name && (self || state === 'alive'))
  const missing = voters.filter((name) => !isThere(name))
  if (2 * missing.length < voters.length || missing.length === 0)
    return [buildFinding(status.nodeId, 'authority.no_leader')]
  const details = { missing: joinWithAnd(missing), count: voters.length }
  return [buildFinding(status.nodeId, 'authority.voters_missing', details)]
}

function clockFindings({ status, nodes, about }: DoctorFacts): readonly Finding[] {
  const isHere = (name: string): boolean =>
    nodes.some(({ nodeId, status: state }) => nodeId === name && state === 'alive')
  const apart = (status.clocksApart ?? []).filter(({ node }) =>
    about === undefined ? isHere(node) : node === about,
  )
  return apart.length === 0
    ? []
    : [buildFinding(status.nodeId, 'clock.apart', { clocks: formatNodeClockSkews(apart) })]
}

function machineFindings(
  { nodes, nowUnixMs }: DoctorFacts,
  node: string,
  { dataDir, isDiskFull, tailscale, sleepLockDeniedTo: user, wake }: MachineDiagnostics,
): readonly Finding[] {
  const withheld = nodes.find(({ nodeId }) => nodeId === node)?.gpusWithheld ?? []
  // Skip reason codes that only a newer version knows. `populi nodes` still shows them.
  const reasons = [...new Set(withheld.map(({ reason }) => reason))].filter(isReason)
  const days = daysBetween(nowUnixMs, tailscale?.keyExpiresUnixMs)
  return [
    ...(isDiskFull ? [buildFinding(node, 'store.full', { path: dataDir })] : []),
    ...reasons.map((code) => ({ code, node, message: REASONS[code].sentence, hint: REASONS[code].hint })),
    ...(tailscale?.state === undefined ? [] : [stoppedTailscale(node, tailscale.state, days)]),
    ...(days < KEY_NOTICE_DAYS && tailscale?.state === undefined
      ? [buildFinding(node, 'tailscale.key_expires', { node, days: Math.max(0, days) })]
      : []),
    ...(user === undefined
      ? []
      : [
          buildFinding(node, 'sleep.lock_denied', {
            node,
            user,
            command: sleepLockRuleCommand(user, dataDir),
          }),
        ]),
    ...(wake === undefined ? [] : wakeFindings(node, wake)),
  ]
}

/** Reports the expiring Tailscale keys of other machines, because nobody may be checking an unattended machine. */
function memberKeyFindings({ examined, nowUnixMs }: DoctorFacts): readonly Finding[] {
  return examined.members.flatMap(({ node, tailnet, machine }) => {
    const days = daysBetween(nowUnixMs, tailnet?.keyExpiresUnixMs)
    if (days >= KEY_NOTICE_DAYS || machine?.tailscale !== undefined) return []
    return [buildFinding(node, days < 0 ? 'tailscale.key_expired' : 'tailscale.key_expires', { node, days })]
  })
}

const daysBetween = (fromUnixMs: number, toUnixMs = Number.POSITIVE_INFINITY): number =>
  Math.floor((toUnixMs - fromUnixMs) / DAY_MS)

const stoppedTailscale = (node: string, state: string, days: number): Finding =>
  buildFinding(node, state === 'NeedsLogin' && days < 0 ? 'tailscale.key_expired' : 'tailscale.down', {
    node,
    state,
  })

/** Findings about wake-on-LAN and suspend. A network card with wake-on-LAN off is reported only if no card has it on. */
function wakeFindings(node: string, { cards, suspendDeniedTo: user }: WakeCheck): readonly Finding[] {
  const off = cards.some(({ state }) => state === 'on') ? [] : cards.filter(({ state }) => state === 'off')
  return [
    ...(cards.length === 0 ? [buildFinding(node, 'wake.no_card', { node })] : []),
    ...off.map(({ name: card }) => buildFinding(node, 'wake.card_off', { node, card })),
    ...(user === undefined
      ? []
      : [buildFinding(node, 'wake.suspend_denied', { node, user, command: suspendRuleCommand(user) })]),
  ]
}

const isReason = (code: string): code is keyof typeof REASONS => Object.hasOwn(REASONS, code)

function serviceFindings({ service, status, user }: DoctorFacts): readonly Finding[] {
  if (service === undefined) return []
  if (service === 'none') return [buildFinding(status.nodeId, 'service.absent')]
  if (service.startsAtBoot) return []
  return [buildFinding(status.nodeId, 'service.not_at_boot', { user })]
}
