/**
 * `bench start`: how long a node takes from `populi up` until it is ready, and how much memory it has after a rest. The peer is the last
 * release, started from its sources, while ours is the built program.
 */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as rest } from 'node:timers/promises'
import { present } from '../../src/base/index.ts'
import { DemoNode } from '../demo/demo-node.ts'
import { unpackProgram } from '../released/released-program.ts'
import { RELEASES } from '../released/releases.ts'
import type { Bench, Report } from './bench.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { cpuMsOf, rssMiBOf } from './process-usage.ts'
import { median, rounded } from './stats.ts'

interface StartFigures {
  readonly readyMs: number
  /** CPU time of the node until it was ready. It varies less than `readyMs` when the machine is busy. */
  readonly cpuMs: number
  readonly rssMiB: number
}

export async function reportStart({ options, folder, say, started }: Bench): Promise<Report> {
  const release = present(RELEASES.at(-1), 'a release')
  await buildProgram()
  const sources = join(folder, 'release')
  await mkdir(sources)
  const program = await unpackProgram(release, sources)
  const ours = await started(new StartedNode(new PackagedNode(folder, 'ours')))
  const peer = await started(new StartedNode(new ReleasedNode(folder, program)))
  say(`${options.rounds} rounds, then ${options.seconds} seconds of rest`)
  for (let round = 0; round < options.rounds; round += 1) for (const node of [ours, peer]) await node.round()
  for (const node of [ours, peer]) await node.up()
  await rest(options.seconds * 1000)
  const [own, other] = [ours.figures(), peer.figures()]
  say(`\npopuli   ${line(own)}\n${release.version.padEnd(8)} ${line(other)}`)
  return {
    ours: { rounds: options.rounds, ...own },
    peer: { name: 'release', version: release.version, ...other },
    ratio: {
      readyMs: rounded(own.readyMs / other.readyMs),
      cpuMs: rounded(own.cpuMs / other.cpuMs),
      rssMiB: rounded(own.rssMiB / other.rssMiB),
    },
  }
}

const line = ({ readyMs, cpuMs, rssMiB }: StartFigures): string =>
  `ready after ${readyMs} ms   ${cpuMs} ms CPU   ${rssMiB} MiB`

class ReleasedNode extends DemoNode {
  protected override readonly program: string

  constructor(folder: string, program: string) {
    super(folder, 'released')
    this.program = program
  }
}

/** A node that is started again and again. */
class StartedNode {
  private readonly node: DemoNode
  private readonly readyMs: number[] = []
  private readonly cpuMs: number[] = []

  constructor(node: DemoNode) {
    this.node = node
  }

  /** The first run does not count: it compiles the program, and its end keeps the compiled code. */
  async start(): Promise<void> {
    await this.node.cli(['init', '--node-id', this.node.name])
    await this.up()
    await this.end()
  }

  up(): Promise<void> {
    return this.node.up()
  }

  async round(): Promise<void> {
    const from = performance.now()
    await this.up()
    this.readyMs.push(performance.now() - from)
    this.cpuMs.push(cpuMsOf(this.node.pid))
    await this.end()
  }

  figures(): StartFigures {
    return {
      readyMs: rounded(median(this.readyMs), 0),
      cpuMs: rounded(median(this.cpuMs), 0),
      rssMiB: rounded(rssMiBOf(this.node.pid), 1),
    }
  }

  end(): Promise<void> {
    return this.node.end('SIGTERM')
  }
}
