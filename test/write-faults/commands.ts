/** Commands in virtual time that write real files, and record outside their folder what they wrote. */
import { appendFileSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { tryOrUndefined } from '../../src/base/index.ts'
import type { ExecutionSpec, OutputReader } from '../../src/exec/index.ts'
import { GpuReleaseExecutor } from '../../src/node/worker/proven-executor.ts'
import type { VirtualExecutor } from '../node/support/virtual-mesh.ts'
import type { VirtualTime } from '../node/support/virtual-time.ts'

export class Command {
  readonly spec: ExecutionSpec
  /** Path → content of the files that no other command writes. */
  readonly made = new Map<string, string>()
  readonly rows: string[] = []
  state: 'running' | 'exited' | 'interrupted' = 'running'
  runsMs = 1000
  /** The driver frees its GPU too late for the proof of its end. */
  holdsGpu = false
  private readonly time: VirtualTime

  constructor(spec: ExecutionSpec, time: VirtualTime) {
    this.spec = spec
    this.time = time
  }

  get index() {
    return Number(this.spec.env['POPULI_ARRAY_INDEX'])
  }

  /** @param lines makes the file larger. */
  make(name: string, lines = 1) {
    const path = `${name}-${this.spec.executionId}`
    this.made.set(path, `${path}\n`.repeat(lines))
    this.write(path, `${path}\n`.repeat(lines))
  }

  write(path: string, content: string) {
    mkdirSync(dirname(this.at(path)), { recursive: true })
    writeFileSync(this.at(path), content)
    utimesSync(this.at(path), Date.now() / 1000, Date.now() / 1000)
  }

  appendRow() {
    this.rows.push(this.spec.executionId)
    appendFileSync(this.at('rows.csv'), `${this.spec.executionId}\n`)
  }

  read(path: string) {
    return tryOrUndefined(() => readFileSync(this.at(path), 'utf8'))
  }

  after(ms: number, step: () => void) {
    this.time.after(ms, () => this.state === 'running' && step())
  }

  private at(path: string) {
    return join(this.spec.cwd ?? '/nonexistent', path)
  }
}

export function runCommandsOn(
  executor: VirtualExecutor,
  time: VirtualTime,
  start: (command: Command) => void,
) {
  const run = executor.run.bind(executor)
  executor.run = (spec: ExecutionSpec, onOutput: OutputReader) => {
    const command = new Command(spec, time)
    start(command)
    const driver = { prove: async () => !command.holdsGpu }
    const execution = new GpuReleaseExecutor({ run }, driver, 0).run(
      { ...spec, argv: ['sleep', `${command.runsMs}`] },
      onOutput,
    )
    void execution.ended.then(({ cause }) => {
      command.state = cause === 'exited' ? 'exited' : 'interrupted'
    })
    return execution
  }
}
