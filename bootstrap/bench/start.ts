/**
 * `bench start`: how long a node takes from `populi up` until it is ready, and how much memory it has after a rest. The peer is the last
 * release, started from its sources, while ours is the built program.
 */
import { setTimeout as rest } from 'node:timers/promises'
import type { DemoNode } from '../testbeds/demo-node.ts'
import type { Bench, Report } from './bench.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { cpuMsOf, rssMiBOf } from './process-usage.ts'
import { lastRelease, SourceNode } from './sources.ts'
import { median, rounded } from './stats.ts'

interface StartStatistics {
  readonly readyMs: number
  /** CPU time of the node until it was ready. It varies less than `readyMs` when the machine is busy. */
  readonly cpuMs: number
  readonly rssMiB: number
}

export async function reportStart({ options, folder, say, started }: Bench): Promise<Report> {
  await buildProgram()
  const release = await lastRelease(folder)
  const ours = await started(new StartedNode(new PackagedNode(folder, 'ours')))
  const peer = await started(new StartedNode(new SourceNode(release, folder, 'released')))
  say(`${options.rounds} rounds, then ${options.seconds} seconds of rest`)
  for (let round = 0; round < options.rounds; round += 1) for (const node of [ours, peer]) await node.round()
  for (const node of [ours, peer]) await node.up()
  await rest(options.seconds * 1000)
  const [own, other] = [ours.statistics(), peer.statistics()]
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

const line = ({ readyMs, cpuMs, rssMiB }: StartStatistics): string =>
  `ready after ${readyMs} ms   ${cpuMs} ms CPU   ${rssMiB} MiB`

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

  statistics(): StartStatistics {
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
