/** Turns the facts about a running node and its mesh into findings, the worst first. */

import { DAY_MS } from '../../../base/index.ts'
import type { WakeCheck } from '../../wake/spec.ts'
import { sleepLockRuleCommand, suspendRuleCommand } from '../polkit-rules.ts'
import type { MachineDiagnostics } from '../spec.ts'
import { buildFinding, type DoctorFacts, type Finding, findingFromError, listMachines } from './finding.ts'
import { adaptFindingsToMacos } from './macos-findings.ts'
import { findNetworkProblems } from './path-findings.ts'
import { findWslProblems } from './wsl-findings.ts'

/** How many days ahead an expiring Tailscale key is reported. Two weeks leave time to react, even during a holiday. */
const KEY_NOTICE_DAYS = 14

const UNEXPLAINED_LINK =
  'the probes found no cause; `ping` between the two machines shows whether packets are lost'

export function collectFindings(facts: DoctorFacts): readonly Finding[] {
  const { status, examined } = facts
  // Connection checks are skipped while this machine has disconnected on purpose.
  const isAway = facts.isMeshOff || examined.warnings.some(({ code }) => code === 'absence.away')
  const examinedHere = [
    ...examined.warnings.map((warning) => findingFromError(status.nodeId, warning)),
    ...(isAway ? [] : adaptFindingsToMacos(facts, findNetworkProblems(facts))),
    ...findWslProblems(facts),
    ...memberKeyFindings(facts),
    ...listMachines(facts).flatMap(({ node, machine }) => machineFindings(facts, node, machine)),
  ]
  const listed = problemFindings(facts, examinedHere)
  const isAboutLeader = ({ code }: Finding): boolean => code.startsWith('authority.')
  return [
    ...(isAway ? [] : listed.filter(isAboutLeader)),
    ...examinedHere,
    ...listed.filter((one) => !isAboutLeader(one) && !(isAway && /^(link_|net\.no_path)/.test(one.code))),
    ...serviceFindings(facts),
  ]
}

/** Renders the node's list of problems. @param found findings that say the same in more detail. */
function problemFindings(facts: DoctorFacts, found: readonly Finding[]): readonly Finding[] {
  const { status, about } = facts
  return status.problems.flatMap(
    ({ code, node = status.nodeId, other = node, subject, fault, errorLine, remedy }) => {
      const isFound = found.some(
        (one) => (one.code === code && one.node === node) || fault.startsWith(one.message),
      )
      const isAsked = about === undefined || other === about || other === status.nodeId
      if (isFound || !isAsked) return []
      // The remedy for a link is to run this command, whose probes name the cause. They are also newer than `link_loses_long`.
      if (code.startsWith('link_')) {
        const isExplained = found.some((one) => /^(path|tailscale|wsl)\./.test(one.code))
        return isExplained || code !== 'link_faulty'
          ? []
          : { code, node, message: fault, hint: UNEXPLAINED_LINK }
      }
      // Without a separate remedy, split the text at the first semicolon: warnings have the form "message; hint".
      const [message = '', hint = '`populi status` shows whether it lasts'] =
        remedy === undefined
          ? fault.split(/; (.*)/s)
          : [errorLine ? `${fault} (${errorLine})` : fault, remedy]
      return { code, node, message: subject === undefined ? message : `${subject}: ${message}`, hint }
    },
  )
}

function machineFindings(
  { nowUnixMs }: DoctorFacts,
  node: string,
  { dataDir, isDiskFull, tailscale, sleepLockDeniedTo: user, wake }: MachineDiagnostics,
): readonly Finding[] {
  const days = daysBetween(nowUnixMs, tailscale?.keyExpiresUnixMs)
  return [
    ...(isDiskFull ? [buildFinding(node, 'store.full', { path: dataDir })] : []),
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

function serviceFindings({ service, status, user }: DoctorFacts): readonly Finding[] {
  if (service === undefined) return []
  if (service === 'none') return [buildFinding(status.nodeId, 'service.absent')]
  if (service.startsAtBoot) return []
  return [buildFinding(status.nodeId, 'service.not_at_boot', { user })]
}
