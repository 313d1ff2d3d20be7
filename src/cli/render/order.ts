import type { OrderView } from '../../node/control/index.ts'
import { joinWithAnd } from './text.ts'
import { moment } from './time.ts'

/** Describes the effect of an admin order, and which machines have confirmed it. */
export function formatAdminOrder(order: OrderView): string {
  const { confirmed = [], unconfirmed = [] } = order
  const have = (names: readonly string[]): string =>
    `${joinWithAnd(names)} ${names.length === 1 ? 'has' : 'have'}`
  const scope =
    unconfirmed.length === 0
      ? ''
      : confirmed.length === 0
        ? 'For this machine only, '
        : 'For the machines that know the order, '
  return [
    scope + effectText(order),
    ...(confirmed.length === 0 ? [] : [`${have(confirmed)} confirmed the order`]),
    ...(unconfirmed.length === 0
      ? []
      : [`${have(unconfirmed)} not heard it yet, and will from the next machine that knows it`]),
    ...(order.canLift
      ? [
          `${order.node} is an admin, so it can lift this order itself; if you do not trust it, run \`populi expel ${order.node}\``,
        ]
      : []),
  ].join('.\n')
}

function effectText(order: OrderView): string {
  const { node, field, on, untilUnixMs, drainDeadlineUnixMs } = order
  if (field === 'quarantine')
    return on
      ? `${node} is in quarantine: it gets no new tasks, and its leases are not renewed`
      : `${node} is not in quarantine any more`
  if (field === 'retire')
    return on ? `${node} is retired: it gets no tasks and has no vote` : `${node} is in service again`
  if (field === 'freeze')
    return on
      ? `${node} is frozen: it keeps its running tasks, and gets new ones only with \`--on ${node}\``
      : `${node} is not frozen any more`
  if (field === 'expel') return `${node} is expelled`
  if (!on) return `${node} is not in maintenance any more`
  const until = untilUnixMs === undefined ? '' : ` until ${moment(untilUnixMs)}`
  const rest =
    drainDeadlineUnixMs === undefined
      ? 'its running tasks may finish'
      : `tasks that still run at ${moment(drainDeadlineUnixMs)} are ended`
  return `${node} is in maintenance${until}: it gets no new tasks, and ${rest}`
}
