import { nodeId, type PeerId, parsePeerId, type Resources, taskId } from '../../src/base/index.ts'
import type {
  Candidate,
  MachineCapabilities,
  PlacementGpu,
  PlacementPolicy,
  PlacementTask,
} from '../../src/placement/index.ts'

export function peer(name: string): PeerId {
  return parsePeerId(`12D3KooW${name.replaceAll('l', 'L').padEnd(44, 'z')}`)
}

/** A machine without GPUs. */
export const PLAIN: MachineCapabilities = {
  gpus: [],
  driver: undefined,
  cuda: undefined,
  cpus: 8,
  labels: [],
}

export const HERE = candidate('here', { self: true })
export const ATTIC = candidate('attic')
export const DESK = candidate('desk')

/** Every switch is on, and no node was tried before. */
export const OPEN: PlacementPolicy = {
  remoteExecuteEnabled: true,
  leaseGatingEnabled: true,
  gatesOpen: false,
  isScored: true,
  exclude: new Set(),
}

/** An idle node that takes work, unless `fields` say otherwise. */
export function candidate(name: string, fields: Partial<Candidate> = {}): Candidate {
  return {
    peer: peer(name),
    nodeId: nodeId(name),
    self: false,
    status: 'alive',
    connected: true,
    barredBy: undefined,
    remoteExecute: true,
    runningTasks: 0,
    filesFreeBytes: undefined,
    isSubmitter: false,
    functions: [],
    surface: fields.self === true ? 'local' : 'lan',
    rttMs: undefined,
    lending: 'normal',
    machine: PLAIN,
    ...fields,
  }
}

/** A free GPU with 24 GiB. */
export function gpu(name: string, fields: Partial<PlacementGpu> = {}): PlacementGpu {
  const { memoryMib = 24_576 } = fields
  return {
    uuid: `GPU-${name}`,
    name: 'RTX',
    memoryMib,
    freeMib: memoryMib,
    state: 'free',
    reason: undefined,
    heldBy: undefined,
    nvlinkGroup: undefined,
    ...fields,
  }
}

export function withGpus(
  name: string,
  gpus: readonly PlacementGpu[],
  fields: Partial<Candidate> = {},
): Candidate {
  return candidate(name, { machine: { ...PLAIN, gpus, driver: '550.54.14', cuda: '12.4' }, ...fields })
}

export function task(id = '1', on?: string, called?: string): PlacementTask {
  return {
    id: taskId(id),
    on: on === undefined ? undefined : nodeId(on),
    function: called,
    workType: 'agent',
    resources: {},
    filesBytes: 0,
  }
}

/** A task that needs a GPU, or the given `resources`. */
export function needing(resources: Resources = {}, id = '1', on?: string): PlacementTask {
  return { ...task(id, on), workType: 'inference', resources: { gpus: 1, ...resources } }
}
