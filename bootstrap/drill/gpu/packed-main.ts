/** The entry of the packed GPU drill, which lies in the folder `drill` of an unpacked release. */
import { join } from 'node:path'
import { DrillFailure } from '../drill-failure.ts'
import { readGpuOptions } from './options.ts'
import { drillGpu } from './run-gpu.ts'

try {
  const populi = join(import.meta.dirname, '../bin/populi')
  const say = (text: string): void => void process.stdout.write(`${text}\n`)
  process.exitCode = await drillGpu(readGpuOptions(process.argv.slice(2)), [populi], say)
} catch (failure) {
  if (!(failure instanceof DrillFailure)) throw failure
  process.stderr.write(`drill: ${failure.message}\n`)
  process.exitCode = 2
}
