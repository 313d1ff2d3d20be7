/** Many nodes share two cores with a sweep, and none of them may be declared dead (docs/internals/drills.md). */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { buildProgram, PROGRAM } from '../bench/packaged-cluster.ts'
import { CliFailure, DemoNode } from '../testbeds/demo-node.ts'
import { wholeNumber } from './cell-options.ts'
import { DrillFailure } from './drill-failure.ts'
import { USAGE } from './usage.ts'

const TWO_CORES = ['taskset', '--cpu-list', '0,1']
/** The demo shortens leases. An empty variable gives the default back. */
const ENV = { POPULI_LEASE_TTL_MS: '' }
const AT_ONCE = 50
/** About half a second of one core. */
const BURN = ['awk', 'BEGIN { for (i = 0; i < 1e7; i++) sum += i }']

/** Patterns of the log lines that are counted. Each node logs its own view of every other node. */
const COUNTED = {
  suspicions: /"to":"suspect".*"member changed"/,
  'false deaths': /"to":"dead".*"member changed"/,
  elections: /this node is now the leader/,
  'connections closed': /"hanging up"/,
} as const

type Say = (text: string) => void

class CrowdNode extends DemoNode {
  protected override readonly program: string
  /** The length of the log that has been counted. */
  private counted = 0

  constructor(folder: string, name: string, program: string) {
    super(folder, name, ENV, undefined, TWO_CORES)
    this.program = program
  }

  /** The lines of the log since the last call. */
  async newLines(): Promise<readonly string[]> {
    const log = await readFile(`${this.dataDir}.log`, 'utf8').catch(() => '')
    const text = log.slice(this.counted, log.lastIndexOf('\n') + 1)
    this.counted += text.length
    return text.split('\n')
  }
}

class Crowd {
  private readonly nodes: readonly CrowdNode[]
  private readonly first: CrowdNode
  private readonly say: Say
  private phase = { name: 'start', since: performance.now() }
  private isOver = false
  isCalm = true

  constructor(first: CrowdNode, others: readonly CrowdNode[], say: Say) {
    this.first = first
    this.nodes = [first, ...others]
    this.say = say
  }

  async play(tasks: number): Promise<void> {
    const { first } = this
    await first.cli(['init', '--node-id', first.name])
    await first.up()
    let failed = 0
    for (const node of this.nodes.slice(1)) if (!(await this.joins(node))) failed += 1
    if (this.isOver) return
    await this.report(`${failed} failed joins`)
    this.phase = { name: 'sweep', since: performance.now() }
    const sweep = ['--array', `1-${tasks}`, '--at-once', `${AT_ONCE}`]
    const taskId = await first.cli(['submit', ...sweep, '--', ...BURN])
    await first.cli(['wait', taskId.trim()])
    await this.report(`${tasks} tasks completed`)
  }

  /** Says what the nodes have logged in this phase. */
  async report(outcome: string): Promise<void> {
    const { name, since } = this.phase
    const seconds = Math.round((performance.now() - since) / 1000)
    const lines = (await Promise.all(this.nodes.map((node) => node.newLines()))).flat()
    const count = (pattern: RegExp): number => lines.filter((line) => pattern.test(line)).length
    if (count(COUNTED['false deaths']) > 0) this.isCalm = false
    const counts = Object.entries(COUNTED).map(([what, pattern]) => `${count(pattern)} ${what}`)
    this.say(`${name}: ${seconds} s, ${[...counts, outcome].join(', ')}`)
  }

  async end(): Promise<void> {
    this.isOver = true
    await Promise.all(this.nodes.map((node) => node.end('SIGKILL')))
  }

  /** Each command is typed once, as a person would. */
  private async joins(node: CrowdNode): Promise<boolean> {
    try {
      const invite = await this.first.cli(['invite'])
      await node.cli(['join', '-', '--node-id', node.name], invite)
      if (!this.isOver) await node.up()
      return true
    } catch (failure) {
      if (!(failure instanceof CliFailure) || this.isOver) throw failure
      this.say(`FAIL ${node.name}: ${failure.message}`)
      this.isCalm = false
      return false
    }
  }
}

/** @returns the exit code. */
export async function drillCrowd(argv: readonly string[], say: Say): Promise<number> {
  const options = parse(argv)
  const [nodes, tasks] = [wholeNumber('nodes', options.nodes), wholeNumber('tasks', options.tasks)]
  const minutes = wholeNumber('minutes', options.minutes)
  if (options.program === undefined) await buildProgram()
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const node = (number: number) => new CrowdNode(folder, `n${number}`, resolve(options.program ?? PROGRAM))
  const others = Array.from({ length: nodes - 1 }, (_, at) => node(at + 2))
  const crowd = new Crowd(node(1), others, say)
  const timeout = sleep(minutes * 60_000, undefined, { ref: false }).then(() => {
    throw new CliFailure(`not finished within ${minutes} minutes`)
  })
  try {
    await Promise.race([crowd.play(tasks), timeout])
  } catch (failure) {
    if (!(failure instanceof CliFailure)) throw failure
    await crowd.report(`FAIL ${failure.message}`)
    crowd.isCalm = false
  } finally {
    await crowd.end()
  }
  if (crowd.isCalm && !options.keep) await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  else say(`the logs of the nodes are in ${folder}`)
  return crowd.isCalm ? 0 : 1
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        nodes: { type: 'string', default: '25' },
        tasks: { type: 'string', default: '100' },
        minutes: { type: 'string', default: '10' },
        program: { type: 'string' },
        keep: { type: 'boolean', default: false },
      },
    }).values
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${USAGE}`)
  }
}
