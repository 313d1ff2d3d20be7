/** `bench python`: calls that do nothing through `populi.Executor`, beside dask.distributed. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { PYTHON, pathWithProgram } from '../python/environment.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { PROGRAM, packagedMesh } from './packaged-cluster.ts'
import { rounded } from './stats.ts'

const CALLS = 1000
const MEASURE = join(import.meta.dirname, '../python/bench.py')

interface Times {
  readonly timeMs: number
  readonly warmCallMs: number
}

export async function reportPython(bench: Bench): Promise<Report> {
  const { options, folder, say } = bench
  if (!existsSync(PYTHON)) throw new BenchFailure('Python is missing; type bootstrap/python/install.sh')
  const { dataDir } = await packagedMesh(bench)
  const calls = Math.ceil((CALLS * options.percent) / 100)
  const args = [MEASURE, dataDir, `${calls}`, `${options.rounds}`, ...(options.peer ? [options.peer] : [])]
  const env = { ...process.env, PATH: await pathWithProgram(join(folder, 'bin'), PROGRAM) }
  const { stdout } = await promisify(execFile)(PYTHON, args, { env, cwd: folder })
  const short = (_: string, value: unknown): unknown => (typeof value === 'number' ? rounded(value) : value)
  const { ours, peer } = JSON.parse(stdout, short) as { ours: Times; peer?: Times }
  const line = ({ timeMs, warmCallMs }: Times): string =>
    `${Math.round(timeMs)} ms for ${calls} calls, ${warmCallMs} ms for one warm call`
  say(`populi  ${line(ours)}`)
  if (peer === undefined) return { ours, peer: null, ratio: null }
  const ratio = {
    time: rounded(ours.timeMs / peer.timeMs),
    warmCall: rounded(ours.warmCallMs / peer.warmCallMs),
  }
  say(`Dask    ${line(peer)}`)
  say(
    `ratio   ${ratio.time} for all calls (goal: at most 0.6), ${ratio.warmCall} for one (goal: at most 0.2)`,
  )
  return { ours, peer, ratio }
}
