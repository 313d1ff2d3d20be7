/** The two nodes of the GPU drill, its project, and the commands that a user would type there. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { stringify } from 'smol-toml'
import { z } from 'zod'
import { DrillFailure } from '../drill-failure.ts'

const POLL_MS = 250
const ROWS = 2048
/** The environment is the worker's own, because building one needs a network. */
export const WITH_FILES = ['--files', '--inputs', 'all', '--no-environment']

/** Each node has a home folder of its own, so Python is told where the account's packages are. */
const readGpuMachineEnv = (): Variables => ({
  PYTHONUSERBASE: join(homedir(), '.local'),
  ...process.env,
  NCCL_SOCKET_IFNAME: 'lo',
})
/** The laptop has no GPU, and none of the variables that belong to one. */
const readLaptopEnv = (): Variables => ({
  PATH: process.env['PATH'],
  POPULI_NVML_LIBRARY: '/nonexistent/libnvidia-ml.so.1',
})

const cardSchema = z.looseObject({
  uuid: z.string(),
  name: z.string(),
  memoryMib: z.number(),
  state: z.string(),
  heldBy: z.string().nullish(),
  now: z.looseObject({
    usedMib: z.number(),
    gpuPercent: z.number().nullish(),
    programs: z.array(z.looseObject({ pid: z.number(), isTask: z.boolean().optional() })),
    evidence: z.array(z.unknown()),
  }),
})
export type Card = z.output<typeof cardSchema>

const taskSchema = z.looseObject({
  state: z.string(),
  reason: z.string().nullish(),
  starts: z.number(),
  advice: z.string().nullish(),
  adviceDetail: z.string().nullish(),
  usage: z.looseObject({ peakGpuMemoryMib: z.number().nullish() }).nullish(),
})

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
  readonly beganUnixMs: number
  readonly tookMs: number
}

export interface Running {
  readonly child: ChildProcess
  readonly readOutput: () => string
  readonly ended: Promise<Ended>
}

type Machine = 'laptop' | 'desk'
type Variables = Readonly<NodeJS.ProcessEnv>

export function expect(isSo: boolean, otherwise: string): asserts isSo {
  if (!isSo) throw new DrillFailure(otherwise)
}

export function expectSuccess(ended: Ended): Ended {
  expect(ended.code === 0, `exit code ${ended.code}: ${(ended.err || ended.out).trim().slice(-1500)}`)
  return ended
}

export class Rig {
  /** The user's project, and an equal one for the commands by hand. */
  readonly project: string
  readonly projectByHand: string
  /** A folder outside both. */
  readonly data: string
  /** What the driver and the frameworks have answered, for the report. */
  readonly records: Record<string, unknown> = {}
  readonly folder: string
  private readonly command: readonly string[]
  private readonly signal: AbortSignal
  private readonly children = new Set<ChildProcess>()
  private readonly submitted: string[] = []
  private uuid = ''

  /** @param command the words that start populi. @param signal ends every command and wait. */
  constructor(folder: string, command: readonly string[], signal: AbortSignal) {
    this.folder = folder
    this.command = command
    this.signal = signal
    this.project = join(folder, 'laptop/project')
    this.projectByHand = join(folder, 'laptop/by-hand')
    this.data = join(folder, 'laptop/datasets/rows')
  }

  /** Lends only the card with this index. */
  async start(index: number): Promise<Card> {
    for (const project of [this.project, this.projectByHand])
      await cp(join(import.meta.dirname, 'programs'), project, { recursive: true })
    const rows = Array.from({ length: ROWS }, (_, row) =>
      Array.from({ length: 9 }, (_, column) => Math.sin(row * (column + 1))),
    )
    await mkdir(this.data, { recursive: true })
    await writeFile(join(this.data, 'rows.json'), JSON.stringify(rows))
    await mkdir(join(this.folder, 'desk'))
    await this.succeed(['init', '--node-id', 'desk'], 'desk')
    const settings = { gpu: { lend: [index] }, commands: { env: { PATH: process.env['PATH'] } } }
    await writeFile(join(this.folder, 'desk/node/populi.toml'), stringify(settings))
    const up = ['up', '--detach', '--peer-port', '0', '--facade-port', '0']
    await this.succeed(up, 'desk')
    await this.succeed(['lend', 'on'], 'desk')
    const joining = this.startPopuli(['join', '-', '--node-id', 'laptop'], 'laptop', true)
    joining.child.stdin?.end(await this.succeed(['invite'], 'desk'))
    expectSuccess(await joining.ended)
    await this.succeed(up)
    await this.until(
      'the driver answers',
      async () => !(await this.succeed(['status', '--json'], 'desk')).includes('no answer yet'),
    )
    const card = await this.readCard()
    await this.until('the laptop lists the card', async () =>
      (await this.succeed(['gpus', '--json'])).includes(card.uuid),
    )
    this.uuid = card.uuid
    return card
  }

  /** Ends what a failed check has left. */
  async endAllWork(): Promise<void> {
    for (const child of this.children) child.kill()
    for (const id of this.submitted.splice(0)) await this.startPopuli(['cancel', id]).ended
  }

  async stop(): Promise<void> {
    for (const child of this.children) child.kill('SIGKILL')
    for (const machine of ['laptop', 'desk'] as const) {
      const [program = '', ...rest] = [
        ...this.command,
        '--data-dir',
        join(this.folder, machine, 'node'),
        'down',
      ]
      await once(spawn(program, rest, { stdio: 'ignore' }), 'close')
    }
  }

  startByHand(argv: readonly string[], env: Variables = {}): Running {
    return this.spawn(argv, 'laptop', this.projectByHand, {
      ...readGpuMachineEnv(),
      CUDA_VISIBLE_DEVICES: this.uuid,
      ...env,
    })
  }

  startPopuli(args: readonly string[], machine: Machine = 'laptop', hasInput = false): Running {
    const argv = [...this.command, '--data-dir', join(this.folder, machine, 'node'), ...args]
    return this.spawn(
      argv,
      machine,
      this.project,
      machine === 'desk' ? readGpuMachineEnv() : readLaptopEnv(),
      hasInput,
    )
  }

  /** @returns the standard output. @throws DrillFailure */
  async succeed(args: readonly string[], machine?: Machine): Promise<string> {
    return expectSuccess(await this.startPopuli(args, machine).ended).out.trim()
  }

  /** The main line. */
  run(argv: readonly string[], options: readonly string[] = []): Promise<Ended> {
    return this.startPopuli(['run', ...WITH_FILES, '--gpus', '1', ...options, '--', ...argv]).ended
  }

  /** @returns the task's id. */
  async submit(argv: readonly string[], options: readonly string[] = []): Promise<string> {
    const id = await this.succeed(['submit', ...WITH_FILES, '--gpus', '1', ...options, '--', ...argv])
    this.submitted.push(id)
    return id
  }

  async readTask(id: string): Promise<z.output<typeof taskSchema>> {
    return taskSchema.parse(JSON.parse(await this.succeed(['task', id, '--json'])))
  }

  async readLogs(id: string): Promise<string> {
    const { out, err } = await this.startPopuli(['logs', id]).ended
    return out + err
  }

  async readCard(): Promise<Card> {
    const nodes = z.array(z.looseObject({ gpus: z.array(cardSchema) }))
    const [card] = nodes
      .parse(JSON.parse(await this.succeed(['gpus', '--json'], 'desk')))
      .flatMap(({ gpus }) => gpus)
    expect(card !== undefined, 'the node lists no GPU. `populi gpus` says why')
    return card
  }

  /** Keeps the driver's present answers for the report. */
  async capture(scene: string): Promise<void> {
    const path = join(this.folder, `${scene}.json`)
    await this.succeed(['gpus', '--capture', path], 'desk')
    this.records[scene] = (JSON.parse(await readFile(path, 'utf8')) as { nvidia: unknown }).nvidia
  }

  /** @throws DrillFailure if the node has found a fault of the card. */
  async expectNoEvidence(): Promise<Card> {
    const card = await this.readCard()
    expect(card.now.evidence.length === 0, `the card is ${card.state}: ${JSON.stringify(card.now.evidence)}`)
    return card
  }

  untilFree(): Promise<void> {
    return this.until('the card is free', async () => (await this.expectNoEvidence()).state === 'free')
  }

  untilPrinted(id: string, text: string): Promise<void> {
    return this.until(`the task prints "${text}"`, async () => {
      const { state } = await this.readTask(id)
      const logs = await this.readLogs(id)
      expect(logs.includes(text) || state !== 'failed', `the task has failed: ${logs}`)
      return logs.includes(text)
    })
  }

  async until(what: string, isSo: () => Promise<boolean> | boolean): Promise<void> {
    try {
      while (!(await isSo())) await sleep(POLL_MS, undefined, { signal: this.signal })
    } catch (cause) {
      throw this.signal.aborted ? new DrillFailure(`the time was up before ${what}`, { cause }) : cause
    }
  }

  private spawn(
    argv: readonly string[],
    machine: Machine,
    cwd: string,
    own: Variables,
    hasInput = false,
  ): Running {
    const [program = '', ...rest] = argv
    const env = {
      ...own,
      HOME: join(this.folder, machine),
      POPULI_KEEP_AWAKE: 'false',
      POPULI_TAILSCALE_SOCKET: '/nonexistent',
    }
    const beganUnixMs = Date.now()
    const child = spawn(program, rest, {
      cwd,
      env,
      signal: this.signal,
      stdio: [hasInput ? 'pipe' : 'ignore', 'pipe', 'pipe'],
    })
    const texts = { out: '', err: '' }
    child.stdout?.setEncoding('utf8').on('data', (text: string) => (texts.out += text))
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (texts.err += text))
    child.on('error', ({ message }) => (texts.err += message))
    this.children.add(child)
    const { promise: ended, resolve } = Promise.withResolvers<Ended>()
    child.on('close', (code) => {
      this.children.delete(child)
      resolve({ code, ...texts, beganUnixMs, tookMs: Date.now() - beganUnixMs })
    })
    return { child, readOutput: () => texts.out, ended }
  }
}
