/** Whether a machine can enforce the limits of a command. Placement and the worker decide by the same rule (ADR 0068). */
import type { Reason } from './reasons.ts'
import type { Resources } from './resources.ts'

/** The reasons why a machine cannot enforce limits, each with the limits that it affects. */
const BLOCKERS = {
  limits_need_cgroup_v2: ['max_memory_mib', 'max_cores'],
  limits_need_service: ['max_memory_mib', 'max_cores'],
  memory_not_delegated: ['max_memory_mib'],
  cpu_not_delegated: ['max_cores'],
} as const satisfies Partial<Record<Reason, readonly (keyof Resources)[]>>

export type LimitBlocker = keyof typeof BLOCKERS

export const isLimitBlocker = (code: string | undefined): code is LimitBlocker =>
  code !== undefined && Object.hasOwn(BLOCKERS, code)

export const hasResourceLimits = ({ max_memory_mib, max_cores }: Resources = {}): boolean =>
  max_memory_mib !== undefined || max_cores !== undefined

/** The reasons why a machine cannot enforce the task's limits. @param blockers as reported by the machine. */
export function findLimitBlockers(
  resources: Resources = {},
  blockers: readonly string[] = [],
): readonly LimitBlocker[] {
  // For a container task, the container engine enforces the limits. If it cannot, the task fails before it starts.
  if (resources.image !== undefined) return []
  return blockers
    .filter(isLimitBlocker)
    .filter((code) => BLOCKERS[code].some((limit) => resources[limit] !== undefined))
}
