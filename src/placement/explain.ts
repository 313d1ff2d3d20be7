import { REASONS } from '../base/index.ts'
import type { PlacementPlan } from './plan.ts'

/** Explains a plan to people: the decision, then one line for each candidate. Programs must not parse this text. */
export function explainPlacement(plan: PlacementPlan): string {
  const where = plan.surface === 'none' ? 'not placed' : `${plan.nodeId} (${plan.surface})`
  const width = Math.max(0, ...plan.verdicts.map((verdict) => verdict.nodeId.length))
  const lines = plan.verdicts.map(({ nodeId, eligible, reasons }) => {
    const sentences = reasons.map((reason) => REASONS[reason].sentence).join('; ')
    return `  ${nodeId.padEnd(width)}  ${eligible ? 'yes:' : 'no: '} ${sentences}`
  })
  return [`${where}: ${REASONS[plan.reason].sentence}`, ...lines].join('\n')
}
