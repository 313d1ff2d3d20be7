/** `populi depends`: collects what needs a machine, from the replicated state and from every machine that answers. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { count, nodeIdField, peerIdField } from '../../../node/control/index.ts'
import { jsonBodyCodec, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { type DependsRequest, type DependsView, type NodeDependent, nodeDependentSchema } from '../spec.ts'
import { type Machine, requestFromMachines, truncateFleetText } from './fleet-context.ts'
import {
  collectLocalDependents,
  type LocalNeedsContext,
  reasonsNeededAsVoter,
  reasonsNeededByInvites,
  reasonsNeededByRules,
  reasonsNeededBySchedule,
} from './needs.ts'

const NEEDS = peerRequest('fleet.needs', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ peer: peerIdField, nodeId: nodeIdField })),
  output: jsonBodyCodec(
    z.object({ needs: z.array(nodeDependentSchema).max(LIMITS.fleetNeedsMax), more: count }),
  ),
})

export class NodeDependentsFinder {
  private readonly init: LocalNeedsContext

  constructor(init: LocalNeedsContext) {
    this.init = init
    init.node.rpc.handle(NEEDS, async (subject) => {
      const all = sortAndTruncate(await collectLocalDependents(init, subject))
      const needs = all.slice(0, LIMITS.fleetNeedsMax)
      return { needs, more: all.length - needs.length }
    })
  }

  async of(request: DependsRequest): Promise<DependsView> {
    const { init } = this
    const subject = init.registry.find(request.node)
    const [told, { schedules }] = await Promise.all([
      this.told(subject),
      init.schedules().ask({ does: 'list' }),
    ])
    const needs = sortAndTruncate([
      ...reasonsNeededAsVoter(init, subject),
      ...schedules.flatMap((schedule) => reasonsNeededBySchedule(subject, schedule)),
      ...told.needs,
      ...reasonsNeededByInvites(init, subject),
      ...reasonsNeededByRules(init, subject),
    ])
    return { ...told, needs }
  }

  /** Asks each machine which of its tasks, results, models and clients depend on `subject`. */
  async told(subject: Machine): Promise<DependsView> {
    const { node, registry } = this.init
    // Skip machines with the role worker: they submit no tasks, so they have nothing to report.
    const others = node.membership
      .members()
      .filter(
        ({ peer }) =>
          peer !== subject.peer &&
          registry.roleOf(peer) !== 'worker' &&
          !node.orders.adminState(peer).isRetired,
      )
    const machines = [...others, subject]
    const answers = await requestFromMachines(this.init, machines, NEEDS, subject)
    const parts = machines.flatMap(({ peer }) => answers.get(peer) ?? [])
    // Worker and submitter both report a task. The first report is kept, which is the submitter's more detailed one.
    const reports = Map.groupBy(
      parts.flatMap(({ needs }) => needs),
      ({ kind, name }) => `${kind} ${name}`,
    )
    return {
      node: subject.nodeId,
      needs: [...reports.values()].flatMap((same) => same.slice(0, 1)),
      more: parts.reduce((sum, { more }) => sum + more, 0),
      unasked: machines.filter(({ peer }) => !answers.has(peer)).map(({ nodeId }) => nodeId),
    }
  }
}

/** Shortens long texts and sorts urgent dependencies (`off`) first, so that they survive truncation of the list. */
const sortAndTruncate = (needs: readonly NodeDependent[]): readonly NodeDependent[] =>
  needs
    .toSorted((one, other) => Number(other.when === 'off') - Number(one.when === 'off'))
    .map((need) => ({
      ...need,
      name: truncateFleetText(need.name),
      message: truncateFleetText(need.message),
      hint: truncateFleetText(need.hint),
    }))
