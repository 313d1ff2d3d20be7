import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { z } from 'zod'

const MAIN = fileURLToPath(new URL('../../../bootstrap/bench/main.ts', import.meta.url))

/** Time after which a bench counts as hung. Some build the program first, which takes minutes on a busy machine. */
const HUNG_MS = 600_000

const positive = z.number().positive()
const machine = z.looseObject({ cores: positive, fsyncP50Ms: positive })
const latency = z.looseObject({ samples: positive, startP50Ms: positive, p50Ms: positive, p99Ms: positive })
const statistics = z.looseObject({ alone: latency, together: latency })

const leases = z.strictObject({
  bench: z.literal('leases'),
  ours: z.looseObject({
    voters: z.literal(1),
    clients: z.literal(2),
    grantsPerSecond: positive,
    p50Ms: positive,
    p99Ms: positive,
  }),
  peer: z.null(),
  ratio: z.null(),
  machine,
})

const tasks = z.strictObject({
  bench: z.literal('tasks'),
  ours: z.strictObject({
    voters: z.literal(3),
    clients: z.literal(4),
    p50OverheadMs: z.number(),
    noopTasksPerSecond: positive,
    commands: statistics,
    functions: statistics,
  }),
  peer: z.strictObject({ name: z.literal('http'), commands: statistics }),
  ratio: z.strictObject({ p50Ms: positive, tasksPerSecond: positive }),
  machine,
})

const traffic = z.strictObject({ timeMs: positive, bytes: positive })
const wan = z.looseObject({
  bench: z.literal('wan'),
  ours: z.strictObject({
    away: z.strictObject({
      csv: traffic.extend({ bytes: positive.max(1_250_000 / 4) }),
      'edit-run': traffic.extend({ bytes: positive.max(50_000) }),
      each: traffic,
    }),
  }),
})

const queue = z.looseObject({
  bench: z.literal('queue'),
  ours: z.strictObject({
    calm: z.looseObject({ jobs: z.literal(2), meanSeconds: positive, longestWaitSeconds: positive }),
  }),
})

const cancel = z.strictObject({
  bench: z.literal('cancel'),
  ours: z.looseObject({
    voters: z.literal(3),
    samples: positive,
    p50Ms: positive,
    p95Ms: positive,
    maxMs: positive,
    stubborn: z.strictObject({
      samples: positive,
      graceMs: positive,
      goneAfterGraceMsMax: z.number(),
      acknowledgedAfterGraceMsMax: z.number(),
    }),
  }),
  peer: z.null(),
  ratio: z.null(),
  machine,
})

const startStatistics = { readyMs: positive, cpuMs: positive, rssMiB: positive }
const start = z.strictObject({
  bench: z.literal('start'),
  ours: z.strictObject({ rounds: z.literal(1), ...startStatistics }),
  peer: z.strictObject({ name: z.literal('release'), version: z.string(), ...startStatistics }),
  ratio: z.strictObject(startStatistics),
  machine,
})

const shellStatistics = {
  echoP50Ms: positive,
  echoP95Ms: positive,
  runMs: positive,
  emptyNodeMs: positive,
  versionMs: positive,
  statusMs: positive,
  stdinMiBPerSecond: positive,
  stdoutMiBPerSecond: positive,
  forwardMiBPerSecond: positive,
}
const shell = z.strictObject({
  bench: z.literal('shell'),
  ours: z.strictObject(shellStatistics),
  peer: z.null(),
  ratio: z.null(),
  machine,
})

const files = z.strictObject({
  bench: z.literal('files'),
  ours: z.strictObject({
    smallFiles: positive,
    largeFile: positive,
    unchanged: positive,
    oneByte: positive,
    copyAgain: positive,
    dataset: positive,
    datasetAgain: positive,
  }),
  peer: z.null(),
  ratio: z.null(),
  machine,
})

const editRun = z.looseObject({
  ours: z.looseObject({ writtenMiB: positive }),
  ratio: z.strictObject({ quiet: positive, busy: positive }),
})

const scraped = z.strictObject({ p50Ms: positive, p95Ms: positive, kib: positive })
const scrape = z.strictObject({
  bench: z.literal('scrape'),
  ours: z.strictObject({ nodes: z.literal(2), own: scraped, other: scraped, cpuMs: z.number() }),
  peer: z.null(),
  ratio: z.null(),
  machine,
})

const historyResults = z.looseObject({
  startMs: positive,
  listMs: positive,
  rareWordMs: positive,
  rssMiB: positive,
})
const taskHistory = z.strictObject({
  bench: z.literal('task-history'),
  ours: historyResults.extend({ tasks: z.literal(1000) }),
  peer: historyResults.extend({ tasks: z.literal(100) }),
  ratio: historyResults,
  machine,
})

const runs = z.looseObject({
  ours: z.looseObject({ keeperMiB: positive }),
  ratio: z.strictObject({ madeMs: positive, diffMs: positive, bestMs: positive, sameCodeMs: positive }),
})

const watched = z.looseObject({ heapMiB: z.array(positive), openFiles: z.array(positive) })
const soak = z.looseObject({ ours: z.looseObject({ tasks: positive, submitter: watched, worker: watched }) })

test.each([
  ['3 nodes', soak, 'soak --minutes 1'],
  ['1 voter', leases, 'leases --voters 1 --clients 2 --rounds 1 --seconds 1'],
  ['3 voters', tasks, 'tasks --clients 4 --rounds 1 --seconds 0.2'],
  ['3 voters', cancel, 'cancel --rounds 1'],
  ['1 node', start, 'start --rounds 1 --seconds 0.1'],
  ['2 nodes', taskHistory, 'task-history --rounds 1 --seconds 0.1 --percent 1'],
  ['2 nodes', shell, 'shell --rounds 1 --percent 10'],
  ['2 nodes', scrape, 'scrape --rounds 5'],
  ['2 nodes of each version', editRun, 'edit-run --rounds 1 --percent 1'],
  ['2 nodes and a keeper', runs, 'runs --nodes 3 --rounds 1 --percent 1'],
  ['2 nodes on a slow link', wan, 'wan --link away --rows csv,edit-run,each --rounds 1 --percent 5'],
  ['2 nodes with GPUs and a laptop', queue, 'queue --day calm --percent 2'],
  ['2 files processes', files, 'files --rounds 1 --percent 1'],
])(
  '%s: a bench with --json ends with one line that holds the figures: %#',
  async (_, report, line) => {
    const argv = [...line.split(' '), '--json']
    const child = spawn(process.execPath, [MAIN, ...argv], { stdio: ['ignore', 'pipe', 'pipe'] })
    let out = ''
    let err = ''
    child.stdout.on('data', (chunk: Buffer) => {
      out += chunk.toString()
    })
    child.stderr.on('data', (chunk: Buffer) => {
      err += chunk.toString()
    })
    const [code] = await once(child, 'close')
    expect(code, err).toBe(0)
    expect(report.safeParse(JSON.parse(out)).error, out).toBeUndefined()
  },
  HUNG_MS,
)
