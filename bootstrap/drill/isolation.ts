/**
 * An isolated environment for the drill, made of mount, network and process namespaces. In it every machine has a
 * network namespace, which is connected to a common switch and can be cut off by packet filters, and a disk that can be
 * filled. When the drill ends for any reason, the kernel ends all processes in the environment and removes its
 * networks, filters and disks.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { Disk } from './disk.ts'
import { DrillFailure } from './drill-failure.ts'

const INSIDE = 'POPULI_DRILL_INSIDE'
/** Enough for the databases of a mesh, which take a few MiB, and their logs. */
const DISK = '48m'
/** Enough for the folders of a user that are uploaded with commands. */
const HOME_DISK = '16m'

export const isInside = (): boolean => process.env[INSIDE] !== undefined

/** Runs this program again inside such an environment. Resolves to its exit code. */
export async function runInside(): Promise<number> {
  const asRoot = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const args = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc', ...asRoot]
  // The first process of a process namespace has to collect orphans. A waiting shell does that, and Node does not.
  const init = ['bash', '-c', '"$@" & wait $!', 'drill', process.execPath, ...process.argv.slice(1)]
  const child = spawn('unshare', [...args, '--', ...init], {
    env: { ...process.env, [INSIDE]: '1' },
    stdio: 'inherit',
  })
  const [code] = await once(child, 'exit').catch((cause: unknown) => {
    throw asFailure('unshare', cause)
  })
  return typeof code === 'number' ? code : 1
}

/** Makes space for the names of network namespaces, which are visible only inside. */
export async function prepareWorld(): Promise<void> {
  // Some machines lack iptables, and every mesh needs it, so this is checked once at the start.
  await run('iptables', ['--version'])
  await run('mount', ['-t', 'tmpfs', 'tmpfs', '/run'])
  await run('ip', ['link', 'set', 'lo', 'up'])
}

/** The network connection and the disks of one machine. */
export class Machine {
  readonly address: string
  /** Has the data directory of the node. */
  readonly disk: Disk
  /** Has the folders of the user. */
  readonly home: Disk
  private readonly name: string

  private constructor(name: string, address: string, disk: Disk, home: Disk) {
    this.name = name
    this.address = address
    this.disk = disk
    this.home = home
  }

  /** Arguments that run a command on this machine when they are put before it. */
  get prefix(): readonly string[] {
    return ['nsenter', `--net=/run/netns/${this.name}`]
  }

  /** @param number the last part of its address, from 2 to 250. */
  static async make(lane: number, number: number, dataDir: string, homeDir: string): Promise<Machine> {
    const name = `lane${lane}-${number}`
    const bridge = `switch${lane}`
    const address = `10.77.${lane}.${number}`
    await run('ip', ['link', 'add', bridge, 'type', 'bridge']).catch(() => undefined)
    await run('ip', ['link', 'set', bridge, 'up'])
    const [near, far] = [`near${lane}-${number}`, `far${lane}-${number}`]
    await run('ip', ['netns', 'add', name])
    await run('ip', ['link', 'add', near, 'type', 'veth', 'peer', 'name', far, 'netns', name])
    await run('ip', ['link', 'set', near, 'master', bridge, 'up'])
    const disk = await Disk.mount(dataDir, DISK, run)
    const home = await Disk.mount(homeDir, HOME_DISK, run)
    const machine = new Machine(name, address, disk, home)
    await machine.run('ip', ['link', 'set', 'lo', 'up'])
    await machine.run('ip', ['addr', 'add', `${address}/24`, 'dev', far])
    await machine.run('ip', ['link', 'set', far, 'up'])
    return machine
  }

  /** Drops all packets that arrive here from `from`. */
  async dropPacketsFrom(from: Machine): Promise<void> {
    await this.run('iptables', ['-A', 'INPUT', '-s', from.address, '-j', 'DROP'])
  }

  async healNetwork(): Promise<void> {
    await this.run('iptables', ['-F', 'INPUT'])
  }

  /** Call this only when nothing runs on the machine any more. */
  async remove(): Promise<void> {
    for (const disk of [this.disk, this.home]) await disk.unmount()
    await run('ip', ['netns', 'del', this.name])
  }

  private run(program: string, args: readonly string[]): Promise<void> {
    const [enter = '', ...rest] = [...this.prefix, program, ...args]
    return run(enter, rest)
  }
}

const execute = promisify(execFile)

export async function run(program: string, args: readonly string[]): Promise<void> {
  try {
    await execute(program, [...args])
  } catch (cause) {
    throw asFailure(program, cause)
  }
}

function asFailure(program: string, cause: unknown): DrillFailure {
  if ((cause as NodeJS.ErrnoException).code === 'ENOENT') {
    const advice = 'Debian: apt-get install iproute2 iptables util-linux'
    return new DrillFailure(`the drill needs ${program}, which this machine lacks (${advice})`, { cause })
  }
  const why = cause instanceof Error ? cause.message : String(cause)
  return new DrillFailure(`the drill's world cannot be made: ${why.trim()}`, { cause })
}
