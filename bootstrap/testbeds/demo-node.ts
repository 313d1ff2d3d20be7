/**
 * One node of the demo: a real `populi up` in its own process with its own data directory, and the CLI calls that a
 * user would make on it.
 */

import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { controlClient } from './control-client.ts'

const SOURCES = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))
/** The long tests name a bundle of the sources. */
export const CLI = process.env['TESTED_PROGRAM'] ?? SOURCES

/** The flags that the first line of the `populi` program passes to Node. */
export const NODE_FLAGS = ['--max-semi-space-size=16', '--']
const MEMORY = { MALLOC_MMAP_THRESHOLD_: '1048576', MALLOC_TRIM_THRESHOLD_: '131072' }

export const DEMO_LEASE_TTL_MS = 5000

/**
 * Remote execution is off by default, so it is switched on here. Leases are short, so that the fallback does not take
 * minutes.
 */
const DEMO_ENV = {
  VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '1',
  VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '1',
  POPULI_LEASE_TTL_MS: `${DEMO_LEASE_TTL_MS}`,
}

/** One line of `run --json`: an event, or the error that ended the run. */
const runEvent = z.looseObject({
  type: z.string().nullish(),
  error: z.looseObject({ code: z.string() }).nullish(),
  taskId: z.string().nullish(),
  state: z.string().nullish(),
  node: z.string().nullish(),
  leaseId: z.number().nullish(),
  reason: z.string().nullish(),
  detail: z.string().nullish(),
  /** Output of the command. */
  base64: z.string().nullish(),
  task: z
    .looseObject({
      taskId: z.string(),
      state: z.string(),
      node: z.string().nullish(),
      leaseId: z.number().nullish(),
      reason: z.string().nullish(),
      exitCode: z.number().nullish(),
    })
    .nullish(),
})
export type DemoRunEvent = z.output<typeof runEvent>

/** Decodes the command's output in an event. */
export const outputOf = (event: DemoRunEvent): string => Buffer.from(event.base64 ?? '', 'base64').toString()

export const statusShape = z.looseObject({
  pid: z.number(),
  facadeUrls: z.array(z.string()),
  peerAddresses: z.array(z.string()),
  scopeId: z.string(),
  runningHere: z.number(),
  authority: z.looseObject({
    role: z.string(),
    leader: z.string().nullish(),
    voters: z.array(z.string()),
    commitIndex: z.number(),
    appliedIndex: z.number(),
  }),
  members: z.looseObject({ alive: z.number() }),
})
export type Status = z.output<typeof statusShape>

export interface CliResult {
  readonly out: string
  readonly err: string
  readonly code: number | null
}

export interface CliCall {
  readonly dataDir: string
  readonly args: readonly string[]
  readonly input: string
  readonly cwd: string | undefined
  readonly env: NodeJS.ProcessEnv
}

export class DemoNode {
  /** Tests set this to save the start of a process. It returns `undefined` for a command that needs one. */
  static callInProcess: ((call: CliCall) => Promise<CliResult> | undefined) | undefined
  readonly name: string
  readonly dataDir: string
  protected readonly env: NodeJS.ProcessEnv
  protected readonly program: string
  protected readonly ports: { readonly peer: number; readonly facade: number }
  private readonly prefix: readonly string[]
  private process: ChildProcess | undefined

  /**
   * @param ports 0 takes any free port, a different one at each start of the node.
   * @param prefix comes before every command, for example to enter a network namespace. It must replace itself by the
   *   command.
   */
  constructor(
    folder: string,
    name: string,
    env: Readonly<Record<string, string>> = {},
    ports = { peer: 0, facade: 0 },
    prefix: readonly string[] = [],
  ) {
    this.name = name
    this.dataDir = join(folder, name)
    // Without a compile cache each process strips the types from all sources, which takes half a second and 25 MiB of
    // memory. The published package is JavaScript, and has neither cost.
    const compileCache = { NODE_COMPILE_CACHE: join(folder, 'compile-cache') }
    this.env = { ...compileCache, ...process.env, ...MEMORY, ...DEMO_ENV, ...env }
    // A module that is loaded first changes the sources, which a bundle does not read.
    this.program = env['NODE_OPTIONS']?.includes('--import') === true ? SOURCES : CLI
    this.ports = ports
    this.prefix = prefix
  }

  get pid(): number {
    return this.process?.pid ?? 0
  }

  /** Starts one CLI command on this node. @param cwd its current folder; absent: the one of this process. */
  start(args: readonly string[], cwd?: string): ChildProcessWithoutNullStreams {
    const [program = '', ...rest] = [
      ...this.prefix,
      process.execPath,
      ...NODE_FLAGS,
      this.program,
      '--data-dir',
      this.dataDir,
      ...args,
    ]
    return spawn(program, rest, { env: this.env, cwd })
  }

  /** Runs one CLI command on this node, and returns its output whatever its exit code. */
  async call(args: readonly string[], input = '', cwd?: string): Promise<CliResult> {
    const { dataDir, env, program, prefix } = this
    const isPlain = program === CLI && prefix.length === 0
    const result = isPlain ? DemoNode.callInProcess?.({ dataDir, args, input, cwd, env }) : undefined
    if (result !== undefined) return result
    const child = this.start(args, cwd)
    // A command that ends before it reads its input closes this pipe.
    child.stdin.on('error', () => undefined).end(input)
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { out, err, code }
  }

  /** Runs one CLI command on this node and returns its stdout. @throws CliFailure when it fails. */
  async cli(args: readonly string[], input?: string, cwd?: string): Promise<string> {
    const { out, err, code } = await this.call(args, input, cwd)
    if (code !== 0)
      throw new CliFailure(
        `populi ${args[0]} on ${this.name} ended with ${code}: ${err.trim() || out.trim()}`,
      )
    return out
  }

  async json<Shape extends z.ZodType>(shape: Shape, args: readonly string[]): Promise<z.output<Shape>> {
    return shape.parse(JSON.parse(await this.cli([...args, '--json'])))
  }

  /** The output of `populi status --json`, without a process for each poll: those would take the time from the nodes. */
  async status(): Promise<Status> {
    return statusShape.parse(await controlClient(this.dataDir).status())
  }

  /** Starts `populi up` and waits until it reports that it is ready. */
  async up(...flags: string[]): Promise<void> {
    const ports = ['--peer-port', `${this.ports.peer}`, '--facade-port', `${this.ports.facade}`]
    const child = this.start(['up', ...ports, ...flags, '--json'])
    child.stdin.end()
    this.process = child
    const log = createWriteStream(`${this.dataDir}.log`, { flags: 'a' })
    child.stderr.pipe(log)
    const lines = createInterface({ input: child.stdout })
    const ready = once(lines, 'line')
    const exited = once(child, 'exit').then(([code]) => {
      throw new CliFailure(`populi up on ${this.name} ended with ${code}; its log is ${this.dataDir}.log`)
    })
    exited.catch(() => undefined)
    await Promise.race([ready, exited])
  }

  /** Runs `populi run --json`, and passes on each event as it arrives. Resolves to the exit code of the CLI. */
  async run(
    on: string | undefined,
    argv: readonly string[],
    onEvent: (event: DemoRunEvent) => void,
  ): Promise<number> {
    // The demo shows that a task survives the loss of its worker, so the task must not end with that worker.
    const where = on === undefined ? [] : ['--on', on, '--fallback', 'local']
    const args = ['--data-dir', this.dataDir, 'run', '--json', ...where, '--', ...argv]
    const child = spawn(process.execPath, [...NODE_FLAGS, CLI, ...args], {
      env: this.env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const closed = once(child, 'close')
    for await (const line of createInterface({ input: child.stdout })) {
      onEvent(runEvent.parse(JSON.parse(line)))
    }
    const [code] = await closed
    return typeof code === 'number' ? code : 1
  }

  /** Runs `populi run -q`, and passes on the command's standard output as it arrives. Resolves to the exit code. */
  async runRaw(on: string, argv: readonly string[], onOutput: (bytes: number) => void): Promise<number> {
    const args = ['--data-dir', this.dataDir, 'run', '-q', '--on', on, '--', ...argv]
    const child = spawn(process.execPath, [...NODE_FLAGS, CLI, ...args], {
      env: this.env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    child.stdout.on('data', (chunk: Buffer) => onOutput(chunk.length))
    const [code] = await once(child, 'close')
    return typeof code === 'number' ? code : 1
  }

  /** Detaches from the process, so that it goes on when the demo ends. */
  release(): void {
    this.process?.unref()
    this.process?.stdout?.destroy()
    this.process?.stderr?.destroy()
  }

  /** SIGSTOP plays a machine that sleeps: its connections stay open, and nothing answers. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.process?.kill(signal)
  }

  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    // A guardian without its socket ends with its node, as when the machine is lost.
    const removeSockets = (): void => {
      for (const socket of globSync('exec/*.sock', { cwd: this.dataDir }))
        rmSync(join(this.dataDir, socket), { force: true })
    }
    removeSockets()
    await this.endProcess(signal)
    // A guardian makes its socket just after its first command has started.
    removeSockets()
  }

  /** Kills only the node's process. Its detached tasks go on. */
  crash(): Promise<void> {
    return this.endProcess('SIGKILL')
  }

  private async endProcess(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.process
    this.process = undefined
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, 'exit')
    child.kill(signal)
    child.kill('SIGCONT')
    await exited
  }
}

export class CliFailure extends Error {
  override readonly name = 'CliFailure'
}
