/** The columns of the table: the faults, and how each is repaired. */
import { setTimeout as sleep } from 'node:timers/promises'
import { present } from '../../src/base/index.ts'
import type { Containers, Roles } from './drill-mesh.ts'
import type { DrillNode } from './drill-node.ts'
import type { Machine } from './isolation.ts'
import { becomes } from './waiting.ts'

export interface FaultScene extends Roles {
  readonly ttlMs: number
  /** Lets the task continue from the step at which it was held. Has no effect on a dead or stopped process. */
  readonly release: () => void
  /** With `--engine`. */
  readonly containers?: Containers | undefined
  /** An execution that had begun before the fault breaks a promise if it still runs now. */
  readonly mustBeOver?: () => void
  /** Until now nothing could end the command, so the mesh may have taken it for over too early ("Where P1 ends"). */
  readonly wasUnguarded?: () => void
}

export interface Fault {
  readonly name: string
  /** The fault cuts networks or fills disks, which is not possible on plain loopback. */
  readonly needsIsolation: boolean
  /** Causes the fault, and resolves when all nodes are back. The task may still be unfinished then. */
  readonly happens: (scene: FaultScene) => Promise<void>
}

/** Time that a service manager needs to restart a process. */
const RESTART_MS = 200
/** Multiple of the TTL after which every lease has expired, including the leader's safety margin. */
const LONG = 1.5

/** How long a disk is full, unless the node ends earlier. */
const FULL_MS = 4000

const fault = (name: string, happens: Fault['happens'], needsIsolation = false): Fault => ({
  name,
  needsIsolation,
  happens,
})

/** Sends SIGKILL, and restarts the node while the leases are still valid. */
async function crash(node: DrillNode, { release }: FaultScene, awayMs = RESTART_MS): Promise<void> {
  await node.crash()
  release()
  await sleep(awayMs)
  await node.up()
}

async function stall(node: DrillNode, { release, ttlMs }: FaultScene): Promise<void> {
  node.stop()
  release()
  await sleep(ttlMs * LONG)
  node.continue()
}

/** Restarts the node in an orderly way, as an update does. */
async function restart(node: DrillNode, { release }: FaultScene): Promise<void> {
  const ended = node.end('SIGTERM')
  release()
  await ended
  await node.up()
}

type Cut = readonly [from: DrillNode, to: DrillNode]

/** Blocks these directions for longer than the lease. */
async function cut(ways: readonly Cut[], { release, ttlMs }: FaultScene): Promise<void> {
  for (const [from, to] of ways) await machine(to).dropPacketsFrom(machine(from))
  release()
  await sleep(ttlMs * LONG)
  for (const [, to] of ways) await machine(to).healNetwork()
}

/** Fills the disk and frees it again. A node that cannot write ends itself, and `cell.ts` restarts it. */
async function fill(node: DrillNode, { release }: FaultScene): Promise<void> {
  machine(node).disk.fill()
  release()
  await becomes(() => node.hasEnded, FULL_MS)
  machine(node).disk.free()
}

/** Kills both other nodes at once, so that there is no majority. */
async function loseQuorum({ worker, third, release, ttlMs }: FaultScene): Promise<void> {
  await Promise.all([worker.end('SIGKILL'), third.end('SIGKILL')])
  release()
  await sleep(ttlMs * LONG)
  await Promise.all([worker.up(), third.up()])
}

export const FAULTS: readonly Fault[] = [
  fault('kill -9 of the submitter', (scene) => crash(scene.submitter, scene)),
  fault('kill -9 of the submitter, back after the lease', (scene) =>
    crash(scene.submitter, scene, scene.ttlMs * LONG),
  ),
  fault('kill -9 of the worker', (scene) => crash(scene.worker, scene)),
  fault("kill -9 of the worker's guardian", async ({ worker, release }) => {
    await worker.killGuardian()
    release()
  }),
  fault('kill -9 of the leader', (scene) => crash(scene.third, scene)),
  fault('kill -STOP of the submitter', (scene) => stall(scene.submitter, scene)),
  fault('kill -STOP of the worker', (scene) => stall(scene.worker, scene)),
  fault('restart of the submitter', (scene) => restart(scene.submitter, scene)),
  fault('restart of the worker', (scene) => restart(scene.worker, scene)),
  fault('quorum lost', (scene) => loseQuorum(scene)),
  fault('submitter and worker cut off from each other', (scene) => cut(bothWays(scene), scene), true),
  fault(
    'submitter no longer heard by the worker',
    (scene) => cut([[scene.submitter, scene.worker]], scene),
    true,
  ),
  fault(
    'worker no longer heard by the submitter',
    (scene) => cut([[scene.worker, scene.submitter]], scene),
    true,
  ),
  fault(
    'worker cut off from everybody',
    (scene) => cut([...bothWays(scene), [scene.third, scene.worker], [scene.worker, scene.third]], scene),
    true,
  ),
  fault('disk full at the submitter', (scene) => fill(scene.submitter, scene), true),
  fault('disk full at the worker', (scene) => fill(scene.worker, scene), true),
]

async function frozen({ containers }: FaultScene, meanwhile: () => Promise<void>): Promise<void> {
  const { lab, engine } = present(containers, 'the containers of the drill')
  lab.freeze(engine)
  await meanwhile().finally(() => lab.thaw())
}

/** For tasks in containers, which are no descendants of the guardian. */
export const ENGINE_FAULTS: readonly Fault[] = [
  fault('kill -9 of the worker and its guardian', async (scene) => {
    // Neither may notice the death of the other.
    scene.worker.stop()
    void scene.worker.killGuardian()
    await crash(scene.worker, scene)
    scene.wasUnguarded?.()
    await sleep(RESTART_MS)
    scene.mustBeOver?.()
  }),
  fault('engine frozen', (scene) =>
    frozen(scene, async () => {
      scene.release()
      await sleep(scene.ttlMs * LONG)
    }),
  ),
  fault('engine frozen, and kill -STOP of the worker', (scene) =>
    frozen(scene, async () => {
      await stall(scene.worker, scene)
      scene.mustBeOver?.()
    }),
  ),
]

function bothWays({ submitter, worker }: Roles): readonly Cut[] {
  return [
    [submitter, worker],
    [worker, submitter],
  ]
}

export const machine = (node: DrillNode): Machine => present(node.machine, 'a machine of its own')
