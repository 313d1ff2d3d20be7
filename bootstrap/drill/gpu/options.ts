import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { DrillFailure } from '../drill-failure.ts'
import { GPU_USAGE } from '../usage.ts'

export interface GpuOptions {
  readonly only: readonly string[]
  readonly gpu: number
  readonly minutes: number
  readonly report: string
  readonly pack: string | undefined
}

/** @param argv arguments after `gpu`. @throws DrillFailure when the options are invalid. */
export function readGpuOptions(argv: readonly string[]): GpuOptions {
  try {
    const { values } = parseArgs({
      args: [...argv],
      options: {
        only: { type: 'string', multiple: true, default: [] },
        gpu: { type: 'string', default: '0' },
        minutes: { type: 'string', default: '8' },
        report: { type: 'string', default: 'populi-gpu-report.json' },
        pack: { type: 'string' },
      },
    })
    const { only, gpu, minutes, report, pack } = values
    if (![gpu, minutes].every((text) => /^\d+$/.test(text)))
      throw new DrillFailure('--gpu and --minutes take a whole number')
    return {
      only,
      gpu: Number(gpu),
      minutes: Number(minutes),
      report: resolve(report),
      pack: pack && resolve(pack),
    }
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${GPU_USAGE}`)
  }
}
