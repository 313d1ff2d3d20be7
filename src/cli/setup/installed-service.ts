/** `populi up` on a machine that is set up starts the service, so that the node outlives the terminal (ADR 0035). */
import { isErrorWithCode, isNodeSecretVariable } from '../../base/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import type { Cli } from '../command.ts'
import { formatLingerAdvice } from '../commands/service.ts'
import { canPromptUser } from '../confirm.ts'
import { joinWithAnd } from '../render/text.ts'
import type { ServiceView } from '../service/service-manager.ts'
import { formatNodeUpMessage, formatPopuliCommand, printPermissionAdvice } from './introduction.ts'
import { findMembership } from './membership.ts'

/** Flags that are saved to `populi.toml`, because hints present them as permanent. Any other flag is for one run, so the service is not used. */
const LASTING_FLAGS: ReadonlySet<string> = new Set(['peerOn', 'memberAddresses', 'hasGroups', 'fleetRole'])

/** Whether a user runs the command at a terminal. If not, a script does, and expects the node to run in the foreground. */
export const isInteractiveSession = (cli: Cli): boolean => canPromptUser(cli) && cli.io.stdout.isTerminal

/**
 * @param isDetached the caller expects the node in the background.
 * @returns whether the service has started the node.
 * @throws CodedError `config.…`, `service.not_started`
 */
export async function startInstalledService(
  cli: Cli,
  flags: ConfigFlags,
  isDetached: boolean,
): Promise<boolean> {
  const { deps, dataDir } = cli
  const names = Object.keys(flags)
  const isWanted = isInteractiveSession(cli)
    ? names.every((name) => LASTING_FLAGS.has(name))
    : isDetached && !cli.json && names.length === 0
  const service = isWanted ? await findOwnService(cli) : undefined
  if (service === undefined || (await findMembership(cli)) === undefined) return false
  const isChanging = service.state === 'starting' || service.state === 'stopping'
  if (service.state === 'running' || (!isChanging && (await deps.isInUse(dataDir)))) return false
  const variables = await settingVariables(cli)
  if (variables.length > 0 && !isInteractiveSession(cli)) return false
  if (names.length > 0) await cli.say(keptText(cli, await deps.keepSettings(dataDir, flags)))
  await deps.service.check(dataDir)
  try {
    const started = await deps.service.restart()
    const { nodeId, remoteExecute } = await cli.client.status()
    await cli.io.stdout.write(formatNodeUpMessage(nodeId, started) + formatLingerAdvice(cli, started))
    await printPermissionAdvice(cli, remoteExecute.enabled)
  } catch (thrown) {
    // If a service command fails, run without the service. On macOS this happens when the account has lost its sudo rights.
    if (!isErrorWithCode(thrown, 'service.command_failed')) throw thrown
    await cli.say(`The node runs without its service, because ${thrown.message}.\n`)
    return false
  }
  if (variables.length > 0)
    await cli.say(
      `The service does not get ${joinWithAnd(variables)} from this shell. ${formatPopuliCommand(cli, 'up', '--no-service')} would.\n`,
    )
  return true
}

const keptText = ({ dataDir }: Cli, keys: readonly string[]): string =>
  `${dataDir}/populi.toml keeps ${joinWithAnd(keys)} for the service.\n`

async function findOwnService({ deps, dataDir }: Cli): Promise<ServiceView | undefined> {
  // Ignore the unit file where no service can run: it may belong to another machine or container that shares the home folder.
  const view = deps.service.blocker() === undefined ? await deps.service.status() : undefined
  return view?.dataDir === dataDir ? view : undefined
}

/** The names of the environment variables in this shell that a node would read. */
async function settingVariables({ features, io }: Cli): Promise<readonly string[]> {
  const { allSettings } = await import('../../node/config/index.ts')
  const known = new Set(Object.values(allSettings(features)).flatMap(({ env }) => env))
  return Object.keys(io.env).filter((name) => io.env[name] && (known.has(name) || isNodeSecretVariable(name)))
}

/** Warns that a foreground node ends with the terminal, and explains how to run it in the background. */
export async function warnAboutForegroundNode(cli: Cli, flags: ConfigFlags): Promise<void> {
  if (!isInteractiveSession(cli)) return
  const { service } = cli.deps
  const isPossible = service.blocker() === undefined
  const folder = isPossible ? (await service.status())?.dataDir : undefined
  let next = `type ${formatPopuliCommand(cli, 'up', '--detach')}`
  if (folder === cli.dataDir) next = `type ${formatPopuliCommand(cli, 'up')}`
  else if (isPossible && folder === undefined) next = `type ${formatPopuliCommand(cli, 'service', 'install')}`
  const settings =
    Object.keys(flags).length > 0 ? ` write these settings into ${cli.dataDir}/populi.toml,` : ''
  await cli.say(
    `The node and its tasks end with this terminal. To run it in the background, press Ctrl-C,${settings} and ${next}.\n`,
  )
}
