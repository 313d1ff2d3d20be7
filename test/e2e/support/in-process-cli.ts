/**
 * Runs the commands that only talk to a running node, and a plain `init` or `join`, inside the test's process, which saves a third of a
 * second each. A test whose subject is the process, with its pipes, signals or terminal, calls `DemoNode.start`.
 */
import { Readable } from 'node:stream'
import { type CliCall, type CliResult, DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { type CliDeps, type CliIo, main } from '../../../src/cli/index.ts'
import { createProcessIo } from '../../../src/cli/io.ts'
import { forwardStdinAsStream } from '../../../src/cli/stdin-forwarder.ts'
import { FEATURES } from '../../../src/features/index.ts'
import { createControlClient } from '../../../src/node/control/index.ts'
import './bundled-processes.ts'

const CLIENT_COMMANDS =
  `admin artifacts audit best cancel cp diff drain events exec explain files gpus guests invite leases logs models nodes
  reactions reload retry run schedule secret status submit task tasks wait`.split(/\s+/)

const { account, interfaces, hasBattery, now, pause } = createProcessIo()

const loadNode = () => import('../../../src/node/index.ts')

const deps: Partial<CliDeps> = {
  version: manifest.version,
  connect: createControlClient,
  init: async (options) => (await loadNode()).initNode(options, FEATURES),
  join: async (options) => (await loadNode()).joinNode(options, FEATURES),
  readMembership: async (dataDir) =>
    (await import('../../../src/node/identity/index.ts')).readMembership(dataDir),
}

async function call({ dataDir, args, input, cwd = process.cwd(), env }: CliCall): Promise<CliResult> {
  const [out, err]: [Buffer[], Buffer[]] = [[], []]
  const sink = (chunks: Buffer[]) => ({
    isTerminal: false,
    columns: undefined,
    write: async (data: string | Uint8Array) => void chunks.push(Buffer.from(data)),
  })
  const io: CliIo = {
    env,
    cwd,
    account,
    commandLine: () => undefined,
    stdin: Readable.from(input === '' ? [] : [Buffer.from(input)]),
    passedInput: async () => forwardStdinAsStream(Readable.from([])),
    hasUnreadInput: async () => false,
    isStdinTerminal: false,
    terminal: {
      streams: [],
      size: { columns: 0, rows: 0 },
      onResized: () => undefined,
      pass: async () => ({ restore: () => undefined }),
    },
    stdout: sink(out),
    stderr: sink(err),
    interfaces,
    hasBattery,
    exec: () => undefined,
    openInBrowser: async () => false,
    now,
    pause,
    onInterrupt: () => () => undefined,
  }
  const code = await main(['--data-dir', dataDir, ...args], io, deps as CliDeps, FEATURES)
  return { out: Buffer.concat(out).toString(), err: Buffer.concat(err).toString(), code }
}

DemoNode.callInProcess = (asked) => {
  const { args, input, env } = asked
  const differs = (names: RegExp) =>
    Object.keys(env).some((name) => names.test(name) && env[name] !== process.env[name])
  const isClient = CLIENT_COMMANDS.includes(args[0] ?? '') && input === ''
  // `init` and `join` read these settings from the environment of the process.
  const isEnrolment =
    /^(init|join -) --node-id \S+$/.test(args.join(' ')) && !differs(/PEER|PROXY|LABELS|ROLE/i)
  return (isClient || isEnrolment) && !differs(/^TZ$/) ? call(asked) : undefined
}
