/**
 * `populi up` on a new machine: joins or founds a mesh, saves the settings in `populi.toml`, and installs the service. Interactive users
 * are prompted; scripts pass options. On a machine that is already set up, it only starts the node.
 */

import { CodedError, describeFileError, invalidInput, isErrorWithCode, LIMITS } from '../../base/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import { isMacos } from '../../os/index.ts'
import type { Cli } from '../command.ts'
import { createJoinRetryReporter, readInviteFromStdin } from '../commands/join.ts'
import { canPromptUser } from '../confirm.ts'
import type { LocalMembership } from '../deps.ts'
import { absolutePath } from '../io.ts'
import { NETWORK_FLAGS, persistNetworkFlags } from './allow.ts'
import { isInteractiveSession, startInstalledService, warnAboutForegroundNode } from './installed-service.ts'
import { buildJoinInstructions, formatPopuliCommand, printSetupSummary } from './introduction.ts'
import { findMembership, reuseExistingSetup, throwIfNodeIdDiffers } from './membership.ts'
import { proposeListenInterfaces } from './proposed-interfaces.ts'
import type { InviteWordsResolver, UserPrompter } from './questions.ts'
import { redeemWordsWithPrompts, resolveInviteOrWords } from './typed-words.ts'

export interface SetupOptions {
  /** The invite: its three-word code, the path of a file that contains it, or `-` for standard input. */
  readonly join?: string
  /** The address of the inviting machine, for joining with a three-word code. */
  readonly at?: string
  readonly new?: true
  /** Set this machine up again, without its former key. */
  readonly newKey?: true
  readonly nodeId?: string
  /** `false` for `--no-service`. */
  readonly service?: boolean
  readonly detach?: true
}

interface Plan {
  /** The invite with which to join a mesh, or `undefined` to create a new mesh. */
  readonly invite: string | undefined
  readonly nodeId: string | undefined
  readonly settings: ConfigFlags
}

/** Runs the node in this process, as `populi up` does on a machine that belongs to a mesh. @param onReady is called when the node is ready. */
type Foreground = (flags: ConfigFlags, onReady?: () => Promise<void>) => Promise<void>

export async function startOrSetUp(
  cli: Cli,
  options: SetupOptions,
  flags: ConfigFlags,
  foreground: Foreground,
): Promise<void> {
  const { join, newKey = false } = options
  const isInteractive = join === undefined && options.new === undefined
  if (join !== undefined && options.new === true) throw invalidInput('options', '--join --new', 'one of them')
  if (newKey && isInteractive && !canPromptUser(cli))
    throw invalidInput('options', '--new-key', '--join or --new as well, because there is no terminal to ask')
  if (isInteractive && !newKey && options.nodeId !== undefined) {
    const { readMeshNodeIds } = await import('./new-key.ts')
    // Errors in reading the name are ignored here, because starting the node reports them.
    throwIfNodeIdDiffers((await readMeshNodeIds(cli).catch(() => undefined))?.nodeId, options.nodeId)
  }
  const readGiven = join === undefined ? undefined : await readerOf(cli, join)
  const run = (): Promise<void> =>
    startOrEnrol(cli, options, { readGiven, flags, foreground }).catch(async (thrown: unknown) => {
      throw (await alreadyUp(cli, thrown, flags)) ?? thrown
    })
  if (!newKey && !canPromptUser(cli)) return run()
  const { offerSetupWithNewKey, setUpWithNewKey } = await import('./new-key.ts')
  return newKey || (await offerSetupWithNewKey(cli, join !== undefined)) ? setUpWithNewKey(cli, run) : run()
}

/** Rewords `store.in_use` for its usual cause: the node is already running. */
async function alreadyUp(cli: Cli, thrown: unknown, flags: ConfigFlags): Promise<CodedError | undefined> {
  if (!isErrorWithCode(thrown, 'store.in_use')) return undefined
  const status = await cli.client.status().catch(ignoreUnlessOutdated)
  const hint = Object.keys(flags).every((name) => NETWORK_FLAGS.has(name))
    ? `${formatPopuliCommand(cli, 'status')} shows its state, and ${formatPopuliCommand(cli, 'down')} stops it`
    : `it reads settings only when it starts, so stop it with ${formatPopuliCommand(cli, 'down')}, which ends its tasks, and repeat this command`
  return (
    status &&
    CodedError.fromShape({
      code: thrown.code,
      message: `${status.nodeId} is already up (pid ${status.pid})`,
      hint,
    })
  )
}

function ignoreUnlessOutdated(thrown: unknown): undefined {
  if (isErrorWithCode(thrown, 'control.older_node')) throw thrown
}

interface Start {
  /** Reads the invite or the three words of `--join`. */
  readonly readGiven: (() => Promise<string>) | undefined
  readonly flags: ConfigFlags
  readonly foreground: Foreground
}

async function startOrEnrol(cli: Cli, options: SetupOptions, start: Start): Promise<void> {
  const { flags, foreground } = start
  const isInteractive = options.join === undefined && options.new === undefined
  const isDetached = options.detach === true
  if (isInteractive) {
    const mayServe = options.service !== false
    if (mayServe && (await startInstalledService(cli, flags, isDetached))) return
    const left = await persistNetworkFlags(cli, flags, isDetached)
    try {
      return await foreground(left, async () => {
        if (mayServe && !isDetached) await warnAboutForegroundNode(cli, left)
        if (left.peerPort !== undefined && !cli.json && (isDetached || isInteractiveSession(cli)))
          await cli.say(
            `--peer-port counts for this run only. To keep it, write port = ${left.peerPort} under [peer] in ${cli.dataDir}/populi.toml.\n`,
          )
      })
    } catch (thrown) {
      const isNew = isErrorWithCode(thrown, 'store.absent')
      if (!isNew || !canPromptUser(cli)) throw thrown
    }
  }
  const hasService = options.service !== false && !isDetached
  const blocker = hasService ? cli.deps.service.blocker() : undefined
  // Fail before creating anything, because under sudo the mesh would also belong to root.
  if (blocker?.code === 'service.under_sudo')
    throw new CodedError(blocker.code, { ...blocker.details, command: 'populi up' })
  const made = await setUp(cli, options, start, isInteractive)
  const isFirst = isInteractive && made.isFounder
  const tellNext = async (): Promise<void> => {
    if (isFirst) await cli.io.stdout.write(`\n${await buildJoinInstructions(cli, true)}`)
  }
  // Log only errors during interactive setup, so that log lines do not bury the three-word invite code.
  const logsOnlyErrors = isInteractive && !isDetached && cli.io.env['POPULI_LOG_LEVEL'] === undefined
  // Drop the flags that were saved to populi.toml. As flags, they would override later changes such as `populi lend off`.
  const { lend: _lend, peerOn: _on, memberAddresses: _addresses, ...flagged } = made.settings
  const settings = logsOnlyErrors ? { logLevel: 'error', ...flagged } : flagged
  if (!hasService) return foreground(settings, tellNext)
  try {
    return await printSetupSummary(cli, made, await cli.deps.service.install(cli.dataDir), isInteractive)
  } catch (thrown) {
    if (!(thrown instanceof CodedError) || !NO_SERVICE.has(thrown.code)) throw thrown
    await cli.say(
      `The node runs in the foreground and not as a service, because ${thrown.message}.\n` +
        `It ends with this terminal, and nothing starts it after a reboot. To run it in the background, press Ctrl-C and type ${formatPopuliCommand(cli, 'up', '--detach')}.\n`,
    )
    return foreground(settings, tellNext)
  }
}

/** Service installation errors after which the node can run in the foreground instead, because no service will use its data directory. */
const NO_SERVICE: ReadonlySet<string> = new Set([
  'service.impossible',
  'service.other_folder',
  'service.command_failed',
])

interface NewMachine extends LocalMembership {
  readonly settings: ConfigFlags
}

async function setUp(
  cli: Cli,
  { at, nodeId }: SetupOptions,
  { readGiven, flags: settings }: Start,
  isInteractive: boolean,
): Promise<NewMachine> {
  if (isInteractive) return askAndEnrol(cli, { nodeId, settings }, at)
  const machine = await findMembership(cli)
  if (machine === undefined)
    return enrol(cli, {
      invite: readGiven && (await resolveInviteOrWords(cli, await readGiven(), { at, settings })),
      nodeId,
      settings,
    })
  await reuseExistingSetup(cli, machine, { readGiven, at, nodeId, settings })
  return { ...machine, settings }
}

async function enrol(cli: Cli, { invite, nodeId, settings: given }: Plan): Promise<NewMachine> {
  // Legacy HTTP routes are off by default: only legacy clients use them, and they need a secret on non-loopback addresses.
  const settings = { facadeLegacy: false, ...given }
  const options = { dataDir: cli.dataDir, nodeId, settings }
  const made = await (invite === undefined
    ? cli.deps.init(options)
    : cli.deps.join({ ...options, invite, onWait: createJoinRetryReporter(cli) }))
  return { ...made, settings, isFounder: invite === undefined }
}

async function askAndEnrol(
  cli: Cli,
  { nodeId, settings }: Omit<Plan, 'invite'>,
  at: string | undefined,
): Promise<NewMachine> {
  // Loaded lazily, because only interactive setup needs these modules and they would slow down every command.
  const [{ askSetupQuestions }, { TerminalPrompter }] = await Promise.all([
    import('./questions.ts'),
    import('./terminal.ts'),
  ])
  const person = new TerminalPrompter(cli)
  const forWords: InviteWordsResolver = (words) =>
    redeemWordsWithPrompts(cli, person, words, { at, settings })
  try {
    const { invite, on, lend } = await askSetupQuestions(person, {
      forWords,
      interfaces: proposeListenInterfaces(cli.io.interfaces()),
      hasBattery: cli.io.hasBattery(),
      runsNoCommands: isMacos(),
      isListenSet: settings.peerHost !== undefined || settings.peerOn !== undefined,
      isLendSet: settings.lend !== undefined,
    })
    const answers = {
      ...(on.length > 0 && { peerOn: on }),
      ...(lend !== undefined && { lend }),
      // Machines that were set up before keep uuids, on which their scripts may rely.
      ...(!isMacos() && { gpuIndices: true }),
    }
    return await enrolWithRetries(
      cli,
      { person, forWords },
      { invite, nodeId, settings: { ...answers, ...settings } },
    )
  } finally {
    await person.close()
  }
}

/** Prompts for another name or invite whenever the mesh rejects one. */
async function enrolWithRetries(
  cli: Cli,
  { person, forWords }: { readonly person: UserPrompter; readonly forWords: InviteWordsResolver },
  first: Plan,
): Promise<NewMachine> {
  const { askForInvite } = await import('./questions.ts')
  for (let plan = first; ;) {
    try {
      return await enrol(cli, plan)
    } catch (thrown) {
      if (!(thrown instanceof CodedError) || !/^(enrol|credential)\./.test(thrown.code)) throw thrown
      await person.tell(`This did not work: ${thrown.message}.\n`)
      if (NAME_ERRORS.has(thrown.code))
        plan = { ...plan, nodeId: await person.ask('Another name for this machine: ') }
      else {
        await person.tell(`To solve this, ${thrown.hint}.\n`)
        let invite: string | undefined
        while (invite === undefined) invite = await askForInvite(person, AGAIN, forWords)
        plan = { ...plan, invite }
      }
    }
  }
}

const AGAIN = 'Three words or an invite, or Ctrl-C to stop: '

/** Errors about a node id that is taken. The invite stays valid, so the user only has to choose another name. */
const NAME_ERRORS: ReadonlySet<string> = new Set(['enrol.node_id_taken', 'enrol.node_id_not_free_yet'])

/** Returns a getter for the `--join` invite. A file is read now, because `--new-key` may move its folder, but errors surface only in the getter. */
async function readerOf(cli: Cli, source: string): Promise<() => Promise<string>> {
  if (source === '-') return () => readInviteFromStdin(cli.io)
  const given = readFileOrWords(cli, source)
  await given.catch(() => undefined)
  return () => given
}

/** @throws CodedError `input.invalid` */
async function readFileOrWords(cli: Cli, source: string): Promise<string> {
  const path = absolutePath(cli.io, source)
  try {
    return (await import('../../node/text-files/index.ts')).readTextFile(path, LIMITS.writtenFileBytesMax)
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    if ((await import('../../words/index.ts')).looksLikeJoinWords(source)) return source
    if ((await import('../../contract/index.ts')).findInvitesInText(source).length > 0)
      throw invalidInput(
        '--join',
        '(an invite)',
        'the invite in a file or, with -, on standard input, because other users can read a command line',
      )
    const accepts = `three words, a file with an invite, or - for standard input (${describeFileError(cause)})`
    throw new CodedError('input.invalid', { field: '--join', got: path, accepts }, { cause })
  }
}
