/** A laptop and a desk in network namespaces of their own, with a slow link between them. Needs root, `cc` and `ip`. */
import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { assert } from '../../../src/base/index.ts'

const SOURCE = fileURLToPath(new URL('./slow-link.c', import.meta.url))
const run = promisify(execFile)

/** Up is from the laptop to the desk. */
export const LINKS = {
  away: { roundTripMs: 60, upMbit: 20, downMbit: 100, queueMs: 100, lossPercent: 0 },
  hotspot: { roundTripMs: 150, upMbit: 2, downMbit: 10, queueMs: 1000, lossPercent: 1 },
} as const
export type LinkName = keyof typeof LINKS

export interface LinkEnd {
  readonly address: string
  /** Arguments that run a command at this end when they are put before it. */
  readonly prefix: string[]
}

export class SlowLink {
  readonly laptop: LinkEnd = { address: '10.8.0.1', prefix: [] }
  readonly desk: LinkEnd = { address: '10.8.0.2', prefix: [] }
  private readonly program: string
  private readonly name: LinkName
  private child: ChildProcessByStdio<Writable, Readable, null> | undefined
  private lines: AsyncIterator<string> | undefined

  constructor(folder: string, name: LinkName) {
    this.program = join(folder, 'slow-link')
    this.name = name
  }

  async start(): Promise<void> {
    await run('cc', ['-O1', '-o', this.program, SOURCE])
    const { roundTripMs, upMbit, downMbit, queueMs, lossPercent } = LINKS[this.name]
    const shape = [roundTripMs, upMbit, downMbit, queueMs, lossPercent].map(String)
    this.child = spawn(this.program, shape, { stdio: ['pipe', 'pipe', 'inherit'] })
    this.lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]()
    const namespaces = await this.readNumbers()
    for (const [at, { address, prefix }] of [this.laptop, this.desk].entries()) {
      const net = `--net=/proc/${this.child.pid}/fd/${namespaces[at]}`
      prefix.push('nsenter', net)
      // The packet size is that of WireGuard, and CUBIC is the default of Linux and macOS.
      const script = `ip link set lo up; ip addr add ${address}/24 dev wan noprefixroute; ip link set wan mtu 1420 up
        ip route add 10.8.0.0/24 dev wan congctl cubic`
      await run('nsenter', [net, 'sh', '-ec', script])
    }
  }

  /** The bytes of all IP packets so far, in both directions. */
  async countBytes(): Promise<number> {
    this.child?.stdin.write('\n')
    const [up = 0, down = 0] = await this.readNumbers()
    return up + down
  }

  async end(): Promise<void> {
    this.child?.stdin.end()
  }

  private async readNumbers(): Promise<number[]> {
    const line = await this.lines?.next()
    assert(line?.done === false, 'the slow link runs, which needs root and /dev/net/tun')
    return line.value.split(' ').map(Number)
  }
}
