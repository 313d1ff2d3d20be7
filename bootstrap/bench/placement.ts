/**
 * `bench placement`: measures the cost of placing all waiting tasks again, in a mesh larger than any person's. It
 * starts no nodes. The placement core gets simulated machines, half of them busy, and tasks with different requirements.
 * Most tasks find no place, which is the expensive case, because every node has to be judged for them.
 */
import { nodeId, type PeerId, taskId } from '../../src/base/index.ts'
import {
  type Candidate,
  type PlacementGpu,
  placeWaitingTasks,
  type TaskAwaitingPlacement,
} from '../../src/placement/index.ts'
import type { Bench, Report } from './bench.ts'
import { median, percentile, rounded } from './stats.ts'

const PENDING = 100
/** Number of runs before the measurement, in which the runtime compiles the code. */
const WARM_UP = 5
const SIZES_MIB = [8, 12, 16, 24, 48, 80].map((gib) => gib * 1024)

export async function reportPlacement({ options, say }: Bench): Promise<Report> {
  const { nodes, rounds } = options
  const candidates = Array.from({ length: nodes }, (_, at) => machine(at))
  const waiting = Array.from({ length: PENDING }, (_, at) => pending(at))
  const took: number[] = []
  let placed = 0
  for (let round = -WARM_UP; round < rounds; round += 1) {
    const from = performance.now()
    const turns = placeWaitingTasks(waiting, candidates, POLICY, new Map())
    if (round >= 0) took.push(performance.now() - from)
    placed = turns.filter(({ choice }) => choice.surface !== 'none').length
  }
  const ours = {
    nodes,
    pending: PENDING,
    placed,
    replaceMs: rounded(median(took)),
    replaceMsMax: rounded(percentile(took, 1)),
  }
  say(`${nodes} nodes, ${PENDING} waiting tasks, of which ${placed} find a place`)
  say(
    `placing all of them again takes ${ours.replaceMs} ms (median of ${rounds} rounds; at most ${ours.replaceMsMax} ms)`,
  )
  return { ours, peer: null, ratio: null }
}

const POLICY = { remoteExecuteEnabled: true, leaseGatingEnabled: true, gatesOpen: false, isScored: true }

function machine(at: number): Candidate {
  const gpus = Array.from({ length: at % 5 }, (_, number) => device(at, number))
  return {
    peer: `12D3KooW${String(at).padStart(44, 'x')}` as PeerId,
    nodeId: nodeId(`n${at}`),
    self: at === 0,
    filesFreeBytes: undefined,
    isSubmitter: false,
    status: at % 50 === 49 ? 'suspect' : 'alive',
    connected: true,
    barredBy: at % 100 === 99 ? 'maintenance' : undefined,
    remoteExecute: true,
    runningTasks: at % 7,
    functions: [],
    surface: at === 0 ? 'local' : at % 3 === 0 ? 'overlay' : 'lan',
    rttMs: at % 90,
    lending: 'normal',
    machine: { gpus, driver: '550.54.14', cuda: '12.4', cpus: 8, labels: at % 2 === 0 ? ['fast'] : [] },
  }
}

function device(machineAt: number, at: number): PlacementGpu {
  const memoryMib = SIZES_MIB[(machineAt + at) % SIZES_MIB.length] ?? 0
  const isBusy = (machineAt + at) % 2 === 0
  return {
    uuid: `GPU-${machineAt}-${at}`,
    name: 'GPU',
    memoryMib,
    freeMib: isBusy ? 0 : memoryMib,
    state: isBusy ? 'leased' : 'free',
    reason: undefined,
    heldBy: undefined,
    nvlinkGroup: at < 2 ? 1 : undefined,
  }
}

/** Two of three tasks need more than any machine has free. */
function pending(at: number): TaskAwaitingPlacement {
  const needs = [
    { gpus: 4, min_vram_mib: 24_576 },
    { gpus: 1, min_vram_mib: 16_384, labels: ['fast'] },
    { gpus: 2, min_vram_mib: 81_920, same_nvlink: true, min_driver: '550' },
  ]
  return {
    task: {
      id: taskId(String(at + 1)),
      on: undefined,
      function: undefined,
      workType: 'inference',
      resources: needs[at % needs.length] ?? {},
      filesBytes: 0,
    },
    priority: 128 + (at % 3),
    session: `s${at % 4}`,
    waitedMs: at * 1000,
    exclude: new Set(),
  }
}
