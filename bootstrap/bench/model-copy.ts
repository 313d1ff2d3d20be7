/** `bench model-copy`: the whole command `populi models copy` between two real ollamas, against rsync over ssh of the same files. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { formMesh } from '../testbeds/form-mesh.ts'
import {
  isInstalled,
  modelIn,
  ollamaSays,
  type ServerProcess,
  startOllama,
} from '../testbeds/models/real-servers.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { RsyncEnds } from './file-ends.ts'
import { appendRandom, rsyncVersion } from './files.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { SshServer } from './ssh-server.ts'
import { median, rounded } from './stats.ts'

const MODEL_BYTES = 4 * 1024 ** 3

interface Contestant {
  readonly copy: () => Promise<unknown>
  readonly remove: () => Promise<unknown>
  readonly times: number[]
}

export async function reportModelCopy(bench: Bench): Promise<Report> {
  const { options, folder, say, started } = bench
  if (!isInstalled('ollama'))
    throw new BenchFailure('ollama is not installed; run bootstrap/testbeds/models/install.sh')
  const version = options.peer === undefined ? undefined : rsyncVersion()
  const [from, to] = [join(folder, 'from'), join(folder, 'to')]
  const bytes = Math.round((MODEL_BYTES * options.percent) / 100)
  // ollama takes the whole file as the weights, also what follows the last tensor.
  appendRandom(modelIn(from), bytes)
  const [source, target] = [await ollamaIn(bench, from), await ollamaIn(bench, to)]
  rmSync(modelIn(from))
  await buildProgram()
  const desk = new PackagedNode(folder, 'desk', { POPULI_MODELS_SERVERS: source.url })
  const attic = new PackagedNode(folder, 'attic', { POPULI_MODELS_SERVERS: target.url })
  await started({
    start: async () => void (await formMesh(desk, [attic], () => undefined)),
    end: async () => void (await Promise.all([desk, attic].map((node) => node.end('SIGTERM')))),
  })
  const ours: Contestant = {
    copy: () => desk.cli(['models', 'copy', 'tiny', 'attic']),
    remove: () => ollamaSays(to, target.url, 'rm', 'tiny'),
    times: [],
  }
  await ours.remove()
  const rsync = version && new RsyncEnds(join(folder, 'rsync'), await started(new SshServer(folder)))
  const peer: Contestant[] = rsync
    ? [
        {
          copy: () => rsync.transfer(join(from, '.ollama/models'), 'models'),
          remove: () => rsync.remove('models'),
          times: [],
        },
      ]
    : []
  await measure([ours, ...peer], options.rounds)
  const [ownMs = 0, peerMs] = [ours, ...peer].map(({ times }) => rounded(median(times), 0))
  for (const [at, { times }] of [ours, ...peer].entries())
    say(
      `${at === 0 ? 'populi' : 'rsync '}  ${times.map((ms) => rounded(ms, 0)).join(', ')} ms for ${bytes} bytes`,
    )
  if (peerMs === undefined) return { ours: { bytes, timeMs: ownMs }, peer: null, ratio: null }
  return {
    ours: { bytes, timeMs: ownMs },
    peer: { name: 'rsync', version, timeMs: peerMs },
    ratio: { time: rounded(ownMs / peerMs) },
  }
}

async function ollamaIn({ started }: Bench, home: string): Promise<ServerProcess> {
  mkdirSync(home, { recursive: true })
  const server = await startOllama(home)
  await started({ start: async () => undefined, end: () => server.end() })
  return server
}

/** The first round does not count, and the order alternates. */
async function measure(contestants: readonly Contestant[], rounds: number): Promise<void> {
  for (let round = 0; round <= rounds; round += 1)
    for (const { copy, remove, times } of round % 2 === 0 ? contestants : contestants.toReversed()) {
      execFileSync('sync')
      const from = performance.now()
      await copy()
      if (round > 0) times.push(performance.now() - from)
      await remove()
    }
}
