/**
 * The owner comes first: a GPU that the owner's programs use gets no new task. These programs count:
 *
 * - A program that computes on the device and is not a task that holds it, at once and however little it uses. A
 *   notebook that waits for its next cell keeps its memory there. A task that took a device without being given one
 *   counts, too. The program that embeds this node does not count, because its functions are called with the device.
 * - A program that only draws, from `desktopMib` on. Every desktop draws, and a GPU that drives a screen is not in use
 *   for that alone.
 * - Memory that belongs to no listed program, above `desktopMib`, while no task has the device. Some drivers never list
 *   programs (WSL2), and in a container they list none from outside. Memory that the device shares with the system says
 *   nothing. A driver that does list programs keeps some memory for itself, more on a large device, so the limit is
 *   higher there.
 *
 * The device is free again a while after the last of these programs has gone, so that no task takes it between two
 * levels of a game or two runs of a notebook.
 */
import { type BootMs, MiB } from '../../base/index.ts'
import type { ProcessOwner } from '../../exec/index.ts'
import type { DeviceProcess } from '../../gpu/index.ts'
import type { Gpu } from './inventory.ts'

/** Three looks at the usual interval. */
export const QUIET_FOR_MS = 15_000

/**
 * The driver's own part of the memory: a few hundred MiB on a desktop's GPU, up to 2 GiB on devices of 80 GiB and more.
 */
const DRIVERS_SHARE = 1 / 32
interface ForeignUseInit {
  readonly ownerOf: (pid: number) => ProcessOwner
  readonly desktopMib: number
  /** Model servers that leave the device when a task waits do not count. */
  readonly isModelServer: (process: DeviceProcess) => boolean
}

interface Use {
  readonly who: string
  readonly since: BootMs
  readonly seenAt: BootMs
}

export class ForeignUse {
  private readonly init: ForeignUseInit
  private readonly users = new Map<string, Use>()

  constructor(init: ForeignUseInit) {
    this.init = init
  }

  /** @param isLeased whether a task has the device. If so, its use of memory says nothing about other programs. */
  observe(gpus: readonly Gpu[], isLeased: (uuid: string) => boolean, now: BootMs): void {
    for (const gpu of gpus) {
      const who = this.userOf(gpu, isLeased(gpu.uuid))
      const since = this.users.get(gpu.uuid)?.since ?? now
      if (who !== undefined) this.users.set(gpu.uuid, { who, since, seenAt: now })
    }
    for (const [uuid, { seenAt }] of this.users) if (now - seenAt >= QUIET_FOR_MS) this.users.delete(uuid)
  }

  /** For example `4242 blender`; `undefined`: only this node's tasks use the device. */
  of(uuid: string): string | undefined {
    return this.users.get(uuid)?.who
  }

  /** Whether a foreign program has used the device for at least `ms` and still does. */
  isOldOn(uuid: string, ms: number, now: BootMs): boolean {
    const use = this.users.get(uuid)
    return use?.seenAt === now && now - use.since >= ms
  }

  private userOf(gpu: Gpu, isLeased: boolean): string | undefined {
    const { ownerOf, desktopMib } = this.init
    const { computing = [], drawing = [] } = gpu
    const players = drawing.filter(({ usedBytes = 0 }) => usedBytes > desktopMib * MiB)
    const isForeign = ({ pid }: DeviceProcess): boolean => {
      const owner = ownerOf(pid)
      return owner === 'foreign' || (owner === 'task' && !isLeased)
    }
    const [user] = [...computing, ...players]
      .filter((process) => isForeign(process) && !this.init.isModelServer(process))
      .toSorted((one, other) => (other.usedBytes ?? 0) - (one.usedBytes ?? 0))
    if (user !== undefined) return nameOf(user)
    return !isLeased && unnamedMib(gpu) > desktopMib ? 'a program that the driver does not name' : undefined
  }
}

/** Memory in use that no listed program accounts for, without the driver's own part. */
function unnamedMib({ computing, drawing = [], usedMib, memoryMib, isSystemMemory }: Gpu): number {
  if (isSystemMemory) return 0
  if (computing === undefined) return usedMib
  const named = [...computing, ...drawing]
  // If the driver keeps no account of a program's memory, all of it may belong to that program.
  if (named.some(({ usedBytes }) => usedBytes === undefined)) return 0
  const namedMib = named.reduce((sum, { usedBytes = 0 }) => sum + usedBytes / MiB, 0)
  const isDriversOwn = usedMib - namedMib <= memoryMib * DRIVERS_SHARE
  return isDriversOwn ? 0 : usedMib - namedMib
}

export const nameOf = ({ pid, name = '' }: DeviceProcess): string => `${pid} ${name}`.trim()
