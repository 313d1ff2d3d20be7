/** Describes a machine for people, in the same words in `nodes` and `top`. */
import type { NodeView } from '../../node/control/index.ts'
import { formatMilliseconds, moment } from './time.ts'

/** Such as `maintenance until 17:30`; `undefined` when no order is in force. */
export function formatActiveOrders({ orders }: NodeView): string | undefined {
  const { quarantined, retired, maintenance, maintenanceUntilUnixMs: until, isFollowed } = orders
  const end = until === undefined ? '' : ` until ${moment(until)}`
  const held = [
    ...(quarantined ? ['quarantined'] : []),
    ...(retired ? ['retired'] : []),
    ...(orders.frozen === true ? ['frozen'] : []),
    ...(maintenance ? [`maintenance${end}`] : []),
  ]
  if (held.length === 0) return undefined
  return `${held.join(', ')}${isFollowed ? '' : ' (not confirmed)'}`
}

/** Such as `lan 0.4 ms` or `overlay! 30 ms`. */
export function linkText(node: NodeView): string | undefined {
  const { link } = node
  if (link === undefined) return undefined
  const path = `${link.path ?? 'none'}${hasLinkProblem(node) ? '!' : ''}`
  const rtt = link.rttMs === undefined || link.path === undefined ? '' : ` ${formatMilliseconds(link.rttMs)}`
  return `${path}${rtt}${link.losesLong === true ? ', loses long messages: MTU?' : ''}`
}

/** Tables only flag a link problem. `--json` and `populi events` have the details. */
export const hasLinkProblem = ({ link }: NodeView): boolean =>
  link?.fault !== undefined || link?.downgradedFrom !== undefined || link?.losesLong === true

/** A GPU's name without vendor and brand prefixes. */
export const shortenGpuName = (name: string): string => name.replace(/^(NVIDIA |GeForce |Tesla )+/, '')
