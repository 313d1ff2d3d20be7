/**
 * `populi up` on a new machine: it joins a mesh or founds one, keeps the settings in `populi.toml`, and installs the
 * service. A person is asked; a script says everything with options.
 */
import { CodedError, commandLine, fileTrouble, LIMITS } from '../../base/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import { isMacos } from '../../os/index.ts'
import type { Cli } from '../command.ts'
import { readInvite, waiting } from '../commands/join.ts'
import type { EnrolledNode } from '../deps.ts'
import { absolutePath } from '../io.ts'
import { introduce, nextMachine } from './introduction.ts'
import { proposedInterfaces } from './proposed-interfaces.ts'
import type { InviteForWords, Person } from './questions.ts'
import { exchangeFor, inviteFor, type Where } from './typed-words.ts'

export interface SetupOptions {
  /** Three words, a file with an invite, or `-` for standard input. */
  readonly join?: string
  /** The machine that shows the words. */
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
  /** `undefined`: found a new mesh. */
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
  const isAsked = join === undefined && options.new === undefined
  if (join !== undefined && options.new === true)
    throw new CodedError('input.invalid', { field: 'options', got: '--join --new', accepts: 'one of them' })
  const mayAsk = !cli.json && cli.io.isStdinTerminal && cli.io.stderr.isTerminal
  if (newKey && isAsked && !mayAsk)
    throw new CodedError('input.invalid', {
      field: 'options',
      got: '--new-key',
      accepts: '--join or --new as well, because there is no terminal to ask',
    })
  if (isAsked && !newKey && options.nodeId !== undefined) await refuseOtherName(cli, options.nodeId)
  const run = (): Promise<void> =>
    startOrMake(cli, options, flags, foreground).catch(async (thrown: unknown) => {
      throw (await alreadyUp(cli, thrown)) ?? thrown
    })
  if (!newKey && join === undefined) return run()
  const { leavesOwnMesh, withNewKey } = await import('./new-key.ts')
  return newKey || (await leavesOwnMesh(cli)) ? withNewKey(cli, run) : run()
}

async function refuseOtherName(cli: Cli, wanted: string): Promise<void> {
  const { ownMachine } = await import('./new-key.ts')
  // Whatever keeps the name from being read is reported by the start.
  const name = (await ownMachine(cli).catch(() => undefined))?.nodeId
  if (name !== undefined && name !== wanted.trim().toLowerCase())
    throw new CodedError('node.named', { name, wanted })
}

/** The same error in the words of the usual cause. */
async function alreadyUp(cli: Cli, thrown: unknown): Promise<CodedError | undefined> {
  if (!(thrown instanceof CodedError) || thrown.code !== 'store.in_use') return undefined
  const status = await cli.client.status().catch(() => undefined)
  const populi = (word: string): string => `\`${commandLine(['populi', word, ...cli.meshWords])}\``
  return (
    status &&
    CodedError.fromShape({
      code: thrown.code,
      message: `${status.nodeId} is already up (pid ${status.pid})`,
      hint: `${populi('status')} shows its state, and ${populi('down')} stops it`,
    })
  )
}

async function startOrMake(
  cli: Cli,
  options: SetupOptions,
  flags: ConfigFlags,
  foreground: Foreground,
): Promise<void> {
  const { join, nodeId } = options
  const isAsked = join === undefined && options.new === undefined
  if (isAsked) {
    try {
      return await foreground(flags)
    } catch (thrown) {
      const isNew = thrown instanceof CodedError && thrown.code === 'store.absent'
      if (!isNew || cli.json || !cli.io.isStdinTerminal || !cli.io.stderr.isTerminal) throw thrown
    }
  }
  const obstacle = options.service === false ? undefined : cli.deps.service.obstacle()
  // The mesh would belong to root, too, so nothing is made.
  if (obstacle?.code === 'service.under_sudo')
    throw new CodedError(obstacle.code, { ...obstacle.details, command: 'populi up' })
  const plan = {
    invite: join && (await inviteFrom(cli, join, { at: options.at, settings: flags })),
    nodeId,
    settings: flags,
  }
  const made = isAsked ? await askAndMake(cli, plan, options.at) : await make(cli, plan)
  const isFirst = isAsked && made.isFounder
  const tellNext = async (): Promise<void> => {
    if (isFirst) await cli.io.stdout.write(`\n${await nextMachine(cli, true)}`)
  }
  // The log would bury the three words that the person has to read.
  const isQuiet = isAsked && options.detach !== true && cli.io.env['POPULI_LOG_LEVEL'] === undefined
  // populi.toml has this choice now. As a flag it would overrule `populi lend off`.
  const { lend: _kept, ...flagged } = made.settings
  const settings = isQuiet ? { logLevel: 'error', ...flagged } : flagged
  if (options.service === false) return foreground(settings, tellNext)
  try {
    return await introduce(cli, made, await cli.deps.service.install(cli.dataDir), isAsked)
  } catch (thrown) {
    if (!(thrown instanceof CodedError) || !NO_SERVICE.has(thrown.code)) throw thrown
    const detach = commandLine(['populi', 'up', '--detach', ...cli.meshWords])
    await cli.say(
      `The node runs in the foreground and not as a service, because ${thrown.message}.\n` +
        `It ends with this terminal, and nothing starts it after a reboot. To run it in the background, press Ctrl-C and type \`${detach}\`.\n`,
    )
    return foreground(settings, tellNext)
  }
}

/** After these errors, no service uses the folder or will do so later. */
const NO_SERVICE: ReadonlySet<string> = new Set([
  'service.impossible',
  'service.other_folder',
  'service.command_failed',
])

interface NewMachine extends EnrolledNode {
  readonly isFounder: boolean
  readonly settings: ConfigFlags
}

async function make(cli: Cli, { invite, nodeId, settings: given }: Plan): Promise<NewMachine> {
  // Only legacy clients need the legacy HTTP routes, and beyond loopback these would need a secret.
  const settings = { facadeLegacy: false, ...given }
  const options = { dataDir: cli.dataDir, nodeId, settings }
  const made = await (invite === undefined
    ? cli.deps.init(options)
    : cli.deps.join({ ...options, invite, onWait: waiting(cli) }))
  return { ...made, settings, isFounder: invite === undefined }
}

async function askAndMake(cli: Cli, { nodeId, settings }: Plan, at: string | undefined): Promise<NewMachine> {
  // Loaded only for a person who sets a machine up, because they would slow every command down.
  const [{ askAll }, { Terminal }] = await Promise.all([import('./questions.ts'), import('./terminal.ts')])
  const person = new Terminal(cli)
  const forWords: InviteForWords = (words) => exchangeFor(cli, person, words, { at, settings })
  try {
    const { invite, on, lend } = await askAll(person, {
      forWords,
      interfaces: proposedInterfaces(cli.io.interfaces()),
      hasBattery: cli.io.hasBattery(),
      runsNoCommands: isMacos(),
      isListenSet: settings.peerHost !== undefined || settings.peerOn !== undefined,
      isLendSet: settings.lend !== undefined,
    })
    const answers = {
      ...(on.length > 0 && { peerOn: on }),
      ...(lend !== undefined && { lend }),
    }
    return await makeUntilItWorks(
      cli,
      { person, forWords },
      { invite, nodeId, settings: { ...answers, ...settings } },
    )
  } finally {
    await person.close()
  }
}

/** Asks again for what the mesh did not accept. */
async function makeUntilItWorks(
  cli: Cli,
  { person, forWords }: { readonly person: Person; readonly forWords: InviteForWords },
  first: Plan,
): Promise<NewMachine> {
  const { askForInvite } = await import('./questions.ts')
  for (let plan = first; ; ) {
    try {
      return await make(cli, plan)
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

/** The invite is still valid after these. */
const NAME_ERRORS: ReadonlySet<string> = new Set(['enrol.node_id_taken', 'enrol.node_id_not_free_yet'])

/** @throws CodedError `input.invalid` */
async function inviteFrom(cli: Cli, source: string, where: Where): Promise<string> {
  if (source === '-') return inviteFor(cli, await readInvite(cli.io), where)
  const path = absolutePath(cli.io, source)
  try {
    return (await import('../../node/text-files/index.ts')).readTextFile(path, LIMITS.writtenFileBytesMax)
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    const invite = await inviteFor(cli, source, where)
    if (invite !== source) return invite
    const accepts = `three words, a file with an invite, or - for standard input (${fileTrouble(cause)})`
    throw new CodedError('input.invalid', { field: '--join', got: path, accepts }, { cause })
  }
}
