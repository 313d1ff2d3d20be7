/** Samples the memory, open files and disk of a node in `bench soak`. */
import { globSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MiB, tryOrUndefined } from '../../src/base/index.ts'
import type { DemoNode } from '../testbeds/demo-node.ts'
import { until } from './contestant.ts'
import { childrenOf, rssMiBOf } from './process-usage.ts'
import { rounded } from './stats.ts'

const ANSWER_WITHIN_MS = 60_000
const BLOCK_BYTES = 512

/** It collects twice, because the memory of dead buffers is freed after a collection. */
const PROBE = `
if (process.argv.includes('up')) process.on('SIGUSR2', () => {
  require('node:v8').setFlagsFromString('--expose-gc')
  const gc = require('node:vm').runInNewContext('gc')
  gc()
  gc()
  require('node:fs').writeFileSync(__dirname + '/memory.json', JSON.stringify(process.memoryUsage()))
})
`

export type SoakSample = Readonly<Record<string, number>>

/** @returns the variables with which a node answers `sampleNode`. */
export function installHeapProbe(folder: string): Record<string, string> {
  const file = join(folder, 'heap-probe.cjs')
  writeFileSync(file, PROBE)
  return { NODE_OPTIONS: `--require ${JSON.stringify(file)}` }
}

export async function sampleNode({ pid, dataDir }: DemoNode, folder: string): Promise<SoakSample> {
  const rssMiB = rssMiBOf(pid)
  const { heapUsed, external } = await memoryAfterCollection(pid, join(folder, 'memory.json'))
  const children = childrenOf(pid)
  const sample = {
    heapMiB: heapUsed / MiB,
    buffersMiB: external / MiB,
    rssMiB,
    childrenRssMiB: sum(children.map(rssMiBOf)),
    openFiles: sum([pid, ...children].map(countOpenFiles)),
    diskMiB: diskMiB(dataDir, '**'),
    storeMiB: diskMiB(dataDir, 'db/*'),
    historyMiB: diskMiB(dataDir, 'history.*'),
    outputMiB: diskMiB(dataDir, 'output/**'),
    filesMiB: diskMiB(dataDir, 'files/**'),
  }
  return Object.fromEntries(Object.entries(sample).map(([name, value]) => [name, rounded(value, 1)]))
}

async function memoryAfterCollection(pid: number, file: string): Promise<NodeJS.MemoryUsage> {
  const read = (): NodeJS.MemoryUsage => JSON.parse(readFileSync(file, 'utf8'))
  rmSync(file, { force: true })
  process.kill(pid, 'SIGUSR2')
  await until('a node reports its heap', ANSWER_WITHIN_MS, async () => tryOrUndefined(read) !== undefined)
  return read()
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

const countOpenFiles = (pid: number): number =>
  tryOrUndefined(() => readdirSync(`/proc/${pid}/fd`))?.length ?? 0

export function diskMiB(cwd: string, pattern: string): number {
  const blocksOf = (path: string): number =>
    lstatSync(join(cwd, path), { throwIfNoEntry: false })?.blocks ?? 0
  return (sum(globSync(pattern, { cwd }).map(blocksOf)) * BLOCK_BYTES) / MiB
}
