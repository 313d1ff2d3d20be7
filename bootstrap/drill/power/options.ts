import { parseArgs } from 'node:util'
import { drawnSeed, wholeNumber } from '../cell-options.ts'
import { DrillFailure } from '../drill-failure.ts'
import { USAGE } from '../usage.ts'
import { drawPlan, FIXED_PLANS, type Plan, SCENE_NAMES } from './plan.ts'

export interface PowerOptions {
  readonly plans: readonly Plan[]
  readonly withoutSync: string | undefined
  readonly json: boolean
}

/** @param argv arguments after `power`. @throws DrillFailure when the options are invalid. */
export function readPowerOptions(argv: readonly string[]): PowerOptions {
  const { fixed, cuts = fixed ? undefined : '16', seed, scene, json, ...rest } = parse(argv)
  const only = SCENE_NAMES.find((name) => name === scene)
  if (only !== scene) throw new DrillFailure(`--scene ${scene}: expected one of ${SCENE_NAMES.join(', ')}`)
  const first = wholeNumber('seed', seed)
  const length = cuts === undefined ? 0 : wholeNumber('cuts', cuts)
  const plans = [
    ...FIXED_PLANS.filter((plan) => fixed && plan.scene === (only ?? plan.scene)),
    ...Array.from({ length }, (_, at) => drawPlan(first + at, only)),
  ]
  if (plans.length === 0) throw new DrillFailure(`--scene ${scene} has no fixed cut; leave out --fixed`)
  return { plans, withoutSync: rest['without-sync'], json }
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        cuts: { type: 'string' },
        seed: { type: 'string', default: drawnSeed() },
        scene: { type: 'string' },
        fixed: { type: 'boolean', default: false },
        'without-sync': { type: 'string' },
        json: { type: 'boolean', default: false },
      },
    }).values
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${USAGE}`)
  }
}
