import { type Command, Option } from 'commander'
import { quoteForShell } from '../../base/index.ts'
import { onOffKind } from '../../base/values/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import type { StatusView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { nodeLogPath } from '../detached-node.ts'
import { watchForFullDisk } from '../full-disk.ts'
import { describeRemoteExecution } from '../render/role.ts'
import { renderFields } from '../render/table.ts'
import { applyPeerAccessToNode } from '../setup/allow.ts'
import { type SetupOptions, startOrSetUp } from '../setup/first-start.ts'
import { INVITER_ADDRESS_HELP } from './join.ts'

const EXIT_INTERRUPTED = 130

interface Flag {
  readonly name: string
  readonly option: Option
}

export function addUpCommand(cli: Cli, program: Command): void {
  let flags: readonly Flag[] = []
  const command: Command = addCommand<UpOptions>(cli, program, 'up', {
    group: 'mesh',
    summary: 'start the node of this machine; the first time, set it up',
    usualOptions: ['--join', '--new', '--node-id', '--lend', '--on', '--detach', '--no-service'],
    guessedAs: { start: () => [] },
    values: { '--join': 'files' },
    loadOptions: async () => {
      flags = await settingFlags(cli)
      for (const { option } of flags) command.addOption(option)
    },
    description:
      'On a new machine, the command asks three questions and installs the service; scripts use --join or --new instead, and the settings that they give are kept in populi.toml. With the same mesh, they can be repeated. On a machine that is set up, the command starts the installed service if it is typed on a terminal, and keeps --on, --peer-address, --groups and --fleet-role in populi.toml. With other flags, without a terminal or without a service, the node runs in the foreground. A setting is taken from the flags, then from the environment, then from populi.toml in the data directory. While the node runs, --on allows a further network and --peer-address names an address of another machine; both count at once and are kept. The log is written to standard error as JSON lines. SIGINT, SIGTERM and SIGHUP stop the node in good order. With --json, the node prints one line when it is ready: {"event":"ready", …} with the fields of `populi status --json`.',
    examples: [
      'populi up',
      'populi up --join "tiger maple canoe" --on eth0 --lend',
      'ssh desk populi invite | populi up --join - --on wg0 --lend',
      'populi up --on enp3s0 --on wg0',
      'populi up --peer-address desk=100.64.0.1',
    ],
    run: (options) => start(cli, options, flags),
  })
    .option(
      '--join <invite>',
      'set this machine up with three words, the invite in a file, or - for standard input',
    )
    .option('--at <address>', INVITER_ADDRESS_HELP)
    .option('--new', 'set this machine up as the first one of a new mesh')
    .option(
      '--new-key',
      'set this machine up again as a new one, because its disk was copied or it changes to another mesh',
    )
    .option('--node-id <name>', 'name of a machine that is set up (default: its host name)')
    .option('--no-service', 'run the node in this process, and neither install nor start the service')
    .option(
      '--listen <address>',
      'address on which the node listens; sets both --peer-host and --facade-host',
    )
    .option(
      '--detach',
      'return when the node is ready, and let it run in the background: as the service if one is installed, or else until the next reboot',
    )
}

/**
 * One flag for each setting of the configuration. The table of settings is loaded only when `up` is called, because it imports parsers that
 * would slow the other commands down.
 */
async function settingFlags({ features }: Cli): Promise<readonly Flag[]> {
  const { allSettings } = await import('../../node/config/index.ts')
  return Object.entries(allSettings(features)).map(([name, setting]) => {
    // `--lend` alone means `--lend true`.
    const value = setting.kind === onOffKind ? '[true|false]' : '<value>'
    const usual = setting.defaultText ?? String(setting.default)
    const option = new Option(`--${setting.flag} ${value}`, `${withoutLinks(setting.doc)} Default: ${usual}.`)
    // Options for list and table settings can be repeated; their values are concatenated.
    const separator = Array.isArray(setting.default) ? ',' : '\n'
    if (typeof setting.default === 'object')
      option.argParser((text, before) => (before ? `${before}${separator}${text}` : text))
    return { name, option }
  })
}

type UpOptions = SetupOptions & Readonly<Record<string, string | boolean | undefined>>

function flagsOf(options: UpOptions, known: readonly Flag[]): ConfigFlags {
  const flags: Partial<Record<string, unknown>> = {}
  for (const { name, option } of known) {
    const given = options[option.attributeName()]
    if (given !== undefined) flags[name] = String(given)
  }
  const listen = options['listen']
  if (typeof listen !== 'string') return flags
  return { peerHost: listen, facadeHost: listen, ...flags }
}

async function start(cli: Cli, options: UpOptions, known: readonly Flag[]): Promise<void> {
  const settings = flagsOf(options, known)
  const isSetUp = (options.join ?? options.new ?? options.newKey) !== undefined
  if (!isSetUp && (await applyPeerAccessToNode(cli, settings))) return
  if (options['detach'] !== true) return startOrSetUp(cli, options, settings, (...all) => up(cli, ...all))
  return startOrSetUp(cli, options, settings, (all, onReady) => upDetached(cli, wordsOf(all, known), onReady))
}

/** Converts settings back into command-line options of `up`. */
const wordsOf = (settings: ConfigFlags, known: readonly Flag[]): readonly string[] =>
  known.flatMap(({ name, option }) => {
    const value = settings[name]
    return value === undefined ? [] : [`${option.long}=${value}`]
  })

async function upDetached(cli: Cli, words: readonly string[], onReady?: () => Promise<void>): Promise<void> {
  const stop = new AbortController()
  const release = cli.io.onInterrupt(() => stop.abort())
  const log = nodeLogPath(cli.dataDir)
  try {
    using _watch = watchForFullDisk(cli)
    await cli.deps.startDetached(['up', '--json', '--data-dir', cli.dataDir, ...words], log, stop.signal)
  } catch (thrown) {
    if (!stop.signal.aborted) throw thrown
    cli.exitCode = EXIT_INTERRUPTED
    return
  } finally {
    release()
  }
  const ready = await cli.client.status()
  const down = quoteForShell(['populi', 'down', ...cli.meshWords])
  await cli.answer(
    { event: 'ready', log, ...ready },
    () =>
      `${ready.nodeId} runs in the background until the next reboot. \`${down}\` stops it. Its log is ${log}.\n`,
  )
  await onReady?.()
}

async function up(cli: Cli, flags: ConfigFlags, onReady?: () => Promise<void>): Promise<void> {
  const interrupts = watchInterrupts(cli)
  try {
    const node = await Promise.race([cli.deps.start({ dataDir: cli.dataDir, flags }), interrupts.second])
    if (node === 'interrupted') {
      cli.exitCode = EXIT_INTERRUPTED
      return
    }
    const ended = announce(cli, node.ready)
      .then(onReady)
      .then(() => node.stopped)
    // `ended` rejects if the node stops because of an error, or if the announcement cannot be printed.
    const cause = await Promise.race([ended, interrupts.first]).catch((thrown: unknown) => ({ thrown }))
    if (cause === undefined) return
    const stopped = await Promise.race([node.stop(), interrupts.second])
    if (cause !== 'interrupted') throw cause.thrown
    if (stopped === 'interrupted') cli.exitCode = EXIT_INTERRUPTED
  } finally {
    interrupts.release()
  }
}

/**
 * Watches for the first signal (graceful stop) and the second (immediate exit). SIGHUP never counts as the second, because both the
 * kernel and the shell may send one when a terminal closes.
 */
function watchInterrupts(cli: Cli): {
  first: Promise<'interrupted'>
  second: Promise<'interrupted'>
  release(): void
} {
  const first = Promise.withResolvers<'interrupted'>()
  const second = Promise.withResolvers<'interrupted'>()
  let count = 0
  const release = cli.io.onInterrupt((signal) => {
    if (signal === 'SIGHUP' && count > 0) return
    count += 1
    const reached = count === 1 ? first : second
    reached.resolve('interrupted')
  })
  return { first: first.promise, second: second.promise, release }
}

const NEXT_STEPS = [
  [['status'], 'show the state of the node'],
  [['invite'], 'invite another machine'],
  [['run', '--', 'hostname'], 'run a command in the mesh'],
] as const

async function announce(cli: Cli, ready: StatusView): Promise<void> {
  if (cli.json) return cli.answer({ event: 'ready', ...ready }, () => '')
  if (!cli.io.stdout.isTerminal) return
  const fields = renderFields(
    [
      ['node', ready.nodeId, 'bold'],
      ['scope', ready.scopeId],
      ['listen', ready.peerAddresses.join(' ')],
      ['http', ready.facadeUrls.join(' ')],
      ['remote', describeRemoteExecution(ready)],
      ...ready.warnings.map((warning) => ['warning', warning, 'red'] as const),
    ],
    cli.display,
  )
  const where = cli.meshWords
  const next = NEXT_STEPS.map(([words, text]) => {
    const [name = '', ...rest] = words
    return [quoteForShell(['populi', name, ...where, ...rest]), text] as const
  })
  const width = Math.max(...next.map(([line]) => line.length))
  const steps = next.map(([line, text]) => `  ${line.padEnd(width)}   ${text}\n`)
  await cli.io.stdout.write(
    `${fields}\nThe node is running; Ctrl-C stops it. Next, in another terminal:\n${steps.join('')}`,
  )
}

/** Strips Markdown links from a setting's description. They are meant for the reference page and do not work in a terminal. */
const withoutLinks = (markdown: string): string => markdown.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
