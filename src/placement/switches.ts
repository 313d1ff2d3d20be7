import type { Candidate, PlacementPolicy, PlacementTask } from './plan.ts'

/**
 * Explains which settings block a task from all other nodes, and how to change them; `undefined` if settings are not the cause. No
 * machine accepts remote work by default, so this is the first blocker in a new mesh.
 */
export function explainBlockingSettings(
  { on, isOutsideCanary }: Pick<PlacementTask, 'on' | 'isOutsideCanary'>,
  candidates: readonly Candidate[],
  { remoteExecuteEnabled, leaseGatingEnabled }: PlacementPolicy,
  switchedOffBecause?: string,
): string | undefined {
  const others = candidates.filter(
    ({ self, status, nodeId, isSubmitter, runsNoCommands }) =>
      !self && !isSubmitter && !runsNoCommands && status === 'alive' && (on === undefined || nodeId === on),
  )
  if (others.length === 0) return undefined
  const here = candidates.find(({ self }) => self)
  const off = [
    ...(remoteExecuteEnabled ? [] : ['`remote.execute`']),
    ...(leaseGatingEnabled ? [] : ['`remote.leaseGating`']),
  ]
  if (here !== undefined && switchedOffBecause !== undefined)
    return `remote work is off on ${here.nodeId}, because ${switchedOffBecause}; \`populi switch remote on${switchedOffBecause.endsWith('everywhere') ? ' --everywhere' : ''}\` turns it on`
  if (here !== undefined && off.length > 0)
    return `${off.join(' and ')} ${off.length === 1 ? 'is' : 'are'} off on ${here.nodeId}; \`populi lend\` there says where that is set`
  if (isOutsideCanary === true)
    return 'the rollout does not include it yet; `populi rollout check` shows the stage, and `populi rollout end` lets all tasks go'
  const closed = others.filter(({ machine, remoteExecute }) => machine !== undefined && !remoteExecute)
  if (closed.length < others.length) return undefined
  const names = closed.map(({ nodeId }) => nodeId).join(' and ')
  if (closed.every(({ isRemoteOff }) => isRemoteOff === true))
    return `remote work is off on ${names}; \`populi switch\` there says why, and how to turn it on`
  return `${names} ${closed.length === 1 ? 'runs' : 'run'} no tasks of other machines; to change this, use \`populi lend on\` there`
}
