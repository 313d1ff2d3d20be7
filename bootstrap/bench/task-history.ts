/**
 * `bench task-history`: whether lists, searches, the start and the memory of a node depend on the number of tasks in its history.
 * The peer is a node with 100 tasks. Every command is a whole process of the built program.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as rest } from 'node:timers/promises'
import { present } from '../../src/base/index.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { fillHistory, RARE_NAME } from './past-tasks.ts'
import { rssMiBOf } from './process-usage.ts'
import { median, rounded } from './stats.ts'

const FEW_TASKS = 100
const MANY_TASKS = 100_000
const PREFIX_DIGITS = 9

type Results = Readonly<Record<string, number>>

/** The arguments of each command, and a text that its output must contain. */
const commandsFor = (oldestId: string): Readonly<Record<string, readonly [string, string]>> => ({
  listMs: ['tasks', 'completed'],
  commonWordMs: ['tasks train', 'train.py'],
  rareWordMs: [`tasks ${RARE_NAME}`, RARE_NAME],
  missingWordMs: ['tasks zeppelin', 'No tasks'],
  shortWordMs: ['tasks uv', 'uv'],
  missingShortWordMs: ['tasks zq', 'No tasks'],
  missingWordJsonMs: ['tasks --json zeppelin', '[]'],
  failedMs: ['tasks --state failed', 'failed'],
  fewFailedMs: ['tasks --state failed --limit 5', 'failed'],
  sinceMs: ['tasks --since 1h', 'completed'],
  sinceNothingMs: ['tasks --since 1s', 'No tasks'],
  nameMs: [`task ${RARE_NAME}`, oldestId],
  idPrefixMs: [`task ${oldestId.slice(0, PREFIX_DIGITS)}`, oldestId],
})

export async function reportTaskHistory({ options, folder, say, started }: Bench): Promise<Report> {
  const { rounds, seconds, percent } = options
  const count = Math.max(FEW_TASKS, (MANY_TASKS * percent) / 100)
  await buildProgram()
  const many = await started(new NodeWithHistory(new PackagedNode(folder, 'many'), count))
  const few = await started(new NodeWithHistory(new PackagedNode(folder, 'few'), FEW_TASKS))
  say(`${count} and ${FEW_TASKS} tasks, ${rounds} rounds, then ${seconds} seconds of rest`)
  const inTurn = (round: number): readonly NodeWithHistory[] => (round % 2 === 0 ? [many, few] : [few, many])
  for (let round = 0; round < rounds; round += 1) for (const node of inTurn(round)) await node.restart()
  for (let round = 0; round < rounds; round += 1)
    for (const name of Object.keys(many.commands)) for (const node of inTurn(round)) await node.run(name)
  // An idle node collects its garbage at most every four minutes.
  await rest(seconds * 1000)
  const [ours, peer] = [many.results(), few.results()]
  const ratio = Object.fromEntries(
    Object.entries(ours).map(([name, value]) => [name, rounded(value / present(peer[name], name))]),
  )
  for (const name of Object.keys(ours))
    say(name.padEnd(20) + [ours, peer, ratio].map((results) => `${results[name]}`.padStart(8)).join(''))
  return {
    ours: { tasks: count, rounds, fileMiB: many.fileMiB, ...ours },
    peer: { name: 'few', tasks: FEW_TASKS, ...peer },
    ratio,
  }
}

class NodeWithHistory {
  commands = commandsFor('')
  fileMiB = 0
  private readonly node: PackagedNode
  private readonly count: number
  private readonly tookMs = new Map<string, number[]>()

  constructor(node: PackagedNode, count: number) {
    this.node = node
    this.count = count
  }

  /** The first start does not count: it compiles the program. */
  async start(): Promise<void> {
    await this.node.cli(['init', '--node-id', this.node.name])
    this.fill(join(this.node.dataDir, 'history.sqlite'))
    await this.node.up()
  }

  end(): Promise<void> {
    return this.node.end('SIGTERM')
  }

  async restart(): Promise<void> {
    await this.end()
    await this.timed('startMs', () => this.node.up())
  }

  async run(name: string): Promise<void> {
    const [line, expected] = present(this.commands[name], 'a command')
    const output = await this.timed(name, () => this.node.cli(line.split(' ')))
    if (!output.includes(expected)) throw new BenchFailure(`populi ${line} printed no ${expected}: ${output}`)
  }

  results(): Results {
    const medians = [...this.tookMs].map(([name, times]) => [name, rounded(median(times), 0)])
    return { ...Object.fromEntries(medians), rssMiB: rounded(rssMiBOf(this.node.pid), 1) }
  }

  private fill(path: string): void {
    this.commands = commandsFor(fillHistory(path, this.count))
    this.fileMiB = rounded(statSync(path).size / 2 ** 20, 1)
  }

  private async timed<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const from = performance.now()
    const result = await work()
    this.tookMs.set(name, [...(this.tookMs.get(name) ?? []), performance.now() - from])
    return result
  }
}
