import { Writable } from 'node:stream'
import { CodedError, logIndex, term } from '../../src/base/index.ts'
import type { CliFeature } from '../../src/cli/command.ts'
import type { LocalTerminal } from '../../src/cli/home-terminal.ts'
import {
  type CliDeps,
  type CliIo,
  createStreamSink,
  main,
  type OutputSink,
  type StartedNodeHandle,
} from '../../src/cli/index.ts'
import type { TerminationSignal } from '../../src/cli/io.ts'
import type { ForwardedStdin } from '../../src/cli/stdin-forwarder.ts'
import { FEATURES } from '../../src/features/index.ts'
import type { StoreReport } from '../../src/store/store-check.ts'
import { FakeControl, INVITE, NOW, STATUS } from '../node/control/fake-control.ts'
import { controlOf } from '../node/control/harness.ts'
import { FakeService } from './service/fake-service.ts'

const NO_TERMINAL: LocalTerminal = {
  streams: [],
  size: { columns: 0, rows: 0 },
  onResized: () => undefined,
  pass: async () => ({ restore: () => undefined }),
}

export interface Setup {
  readonly control?: FakeControl
  readonly deps?: Partial<CliDeps>
  readonly features?: readonly CliFeature[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  readonly account?: number
  readonly now?: () => number
  readonly stdin?: readonly string[] | AsyncIterable<Uint8Array>
  readonly isStdinTerminal?: boolean
  readonly interfaces?: ReturnType<CliIo['interfaces']>
  readonly terminal?: LocalTerminal
  readonly openInBrowser?: CliIo['openInBrowser']
  /** What `run` passes on. */
  readonly passedInput?: ForwardedStdin
  /** Width of the terminal. Without it, standard output is not a terminal. */
  readonly columns?: number
  readonly stdout?: OutputSink
  /** The arguments as the system has them. */
  readonly commandLine?: Buffer
}

export interface Ended {
  readonly code: number
  readonly out: string
  readonly err: string
}

/** A started command, and how to interrupt it. */
export interface Calling {
  readonly ended: Promise<Ended>
  interrupt(signal?: TerminationSignal): void
  /** Everything on standard error so far. */
  err(): string
}

export const cli = (argv: readonly string[], setup: Setup = {}): Promise<Ended> => calling(argv, setup).ended

export function calling(argv: readonly string[], setup: Setup = {}): Calling {
  const control = setup.control ?? new FakeControl()
  const out = memory(setup.columns)
  const err = memory(setup.columns)
  const handlers = new Set<(signal: TerminationSignal) => void>()
  const io: CliIo = {
    env: { HOME: '/home/ada', ...setup.env },
    cwd: setup.cwd ?? '/home/anna/dir',
    account: setup.account ?? process.geteuid?.(),
    commandLine: () => setup.commandLine,
    stdin: chunks(setup.stdin ?? []),
    hasUnreadInput: async () => false,
    isStdinTerminal: setup.isStdinTerminal ?? false,
    interfaces: () => setup.interfaces ?? [],
    hasBattery: () => false,
    exec: () => undefined,
    openInBrowser: setup.openInBrowser ?? (async () => false),
    terminal: setup.terminal ?? NO_TERMINAL,
    passedInput: async () => setup.passedInput,
    stdout: setup.stdout ?? out.sink,
    stderr: err.sink,
    now: setup.now ?? (() => NOW + control.pausedMs),
    pause: (ms) => control.pause(ms),
    onInterrupt: (handler) => {
      handlers.add(handler)
      return () => handlers.delete(handler)
    },
  }
  const deps = { ...fakeDeps(control), ...setup.deps }
  const ended = main(argv, io, deps, setup.features ?? FEATURES).then((code) => ({
    code,
    out: out.text(),
    err: err.text(),
  }))
  return {
    ended,
    err: err.text,
    interrupt: (signal = 'SIGINT') => {
      for (const handler of [...handlers]) handler(signal)
    },
  }
}

const ENROLLED = { nodeId: 'desk', scopeId: STATUS.scopeId, peerId: STATUS.peerId, role: 'admin' as const }

export const SOUND: StoreReport = {
  path: '/data/db',
  bytes: 4096,
  format: 2,
  batches: 12,
  acknowledgedBatches: 12,
  log: {
    baseIndex: logIndex(0),
    baseTerm: term(0),
    entries: 7,
    lastIndex: logIndex(7),
    term: term(3),
    commitIndex: logIndex(6),
  },
  appliedIndex: logIndex(6),
  records: { state: 2, submitterJournal: 0, workerJournal: 1, meta: 3 },
  isRejoining: false,
  damage: [],
}

function fakeDeps(control: FakeControl): CliDeps {
  return {
    version: '0.1.0',
    init: async ({ dataDir }) => ({ ...ENROLLED, dataDir }),
    join: async ({ dataDir }) => ({ ...ENROLLED, dataDir }),
    inviteForWords: async () => INVITE.invite,
    start: async () => new FakeNode(),
    switchAtRest: () => control.switches(),
    lendAtRest: async ({ on = false }) => ({ lends: on, because: [] }),
    checkStore: async () => SOUND,
    machineAtRest: async () => undefined,
    archiveDataDir: async (dataDir) => ({ path: `${dataDir}.old`, putBack: () => true }),
    endSurvivingTasks: async () => 0,
    isInUse: async () => false,
    readMembership: (path) => Promise.reject(new CodedError('store.absent', { path })),
    checkOwnInvite: async () => undefined,
    keepSettings: async (_, settings) => Object.keys(settings),
    startDetached: async () => undefined,
    restartAfterTask: async () => undefined,
    rejoinStore: async () => ({ movedTo: '/data/db.damaged', store: SOUND, lost: [] }),
    connect: (_, calls) => controlOf(control).as('command line', calls),
    service: new FakeService(),
  }
}

export class FakeNode implements StartedNodeHandle {
  readonly ready = STATUS
  readonly stopped: Promise<void>
  stops = 0
  /** Ends the node from within. */
  readonly end: { resolve(): void; reject(reason: unknown): void }

  constructor() {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.stopped = promise
    this.end = { resolve, reject }
  }

  stop(): Promise<void> {
    this.stops += 1
    this.end.resolve()
    return this.stopped
  }
}

function memory(columns: number | undefined): { readonly sink: OutputSink; text(): string } {
  const written: Buffer[] = []
  const stream = new Writable({
    write: (chunk: Buffer, _, done) => {
      written.push(Buffer.from(chunk))
      done()
    },
  })
  const tty = columns === undefined ? stream : Object.assign(stream, { isTTY: true, columns })
  return { sink: createStreamSink(tty, 'memory'), text: () => Buffer.concat(written).toString() }
}

async function* chunks(texts: readonly string[] | AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const text of texts) yield Buffer.from(text)
}
