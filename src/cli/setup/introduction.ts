import { quoteForShell } from '../../base/index.ts'
import type { StatusView } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { formatLingerAdvice } from '../commands/service.ts'
import type { LocalMembership } from '../deps.ts'
import { formatAsRolePhrase, formatExpirySuffix, isPermanentAdmin } from '../render/role.ts'
import type { InstalledService, ServiceView } from '../service/service-manager.ts'
import { formatInviteWords } from './shown-words.ts'

const INVITE_TTL_MS = 900_000

export const isLoopbackUrl = (url: string): boolean => /^https?:\/\/(127\.|\[::1\])/.test(url)

/**
 * Prints that the new machine is up, and the next steps.
 * @param isInteractive only an interactive setup prints an invite, because a secret must not end up in a script's log.
 */
export async function printSetupSummary(
  cli: Cli,
  machine: LocalMembership,
  service: InstalledService,
  isInteractive: boolean,
): Promise<void> {
  const { nodeId, isFounder } = machine
  const { remoteExecute, facadeUrls } = await cli.client.status()
  // A laptop that listens nowhere either could never give this machine a task.
  const isUnreachableWorker = remoteExecute.enabled && facadeUrls.every(isLoopbackUrl)
  const next = isFounder || isUnreachableWorker ? await buildJoinInstructions(cli, isInteractive) : ''
  await printPermissionAdvice(cli, remoteExecute.enabled)
  await cli.answer({ event: 'installed', ...machine, service }, () =>
    [
      formatNodeUpMessage(nodeId, service),
      isPermanentAdmin(machine)
        ? ''
        : `It belongs to the mesh ${formatAsRolePhrase(machine.role)}${formatExpirySuffix(machine.untilUnixMs)}.\n`,
      formatLingerAdvice(cli, service),
      lendingText(cli, remoteExecute),
      next,
    ].join(''),
  )
}

export async function printPermissionAdvice(cli: Cli, lends: boolean): Promise<void> {
  if (cli.json) return
  for (const feature of cli.features)
    for (const line of (await feature.adviseOwner?.(cli, lends)) ?? []) await cli.say(`${line}\n`)
}

export const formatNodeUpMessage = (nodeId: string, { startsAtBoot }: ServiceView): string =>
  `${nodeId} is up${startsAtBoot ? ', and will be after every reboot' : ''}.\n`

function lendingText(cli: Cli, { enabled, reason }: StatusView['remoteExecute']): string {
  if (reason === 'worker_runs_no_commands')
    return 'It is a Mac, so your commands run on the Linux machines of the mesh.\n'
  return enabled
    ? ''
    : `It runs nothing for your other machines until you say ${formatPopuliCommand(cli, 'lend', 'on')}.\n`
}

/** Instructions for joining another machine to this one. In an interactive setup they include an invite. */
export async function buildJoinInstructions(cli: Cli, isInteractive: boolean): Promise<string> {
  const { facadeUrls } = await cli.client.status()
  if (facadeUrls.every(isLoopbackUrl))
    return `Other machines cannot reach this one. To change that, run ${formatPopuliCommand(cli, 'up', '--on', 'NAME')} with the name of a network interface.\n`
  // A failure to create the invite, for example because there is no leader yet, must not fail the setup.
  const made = isInteractive
    ? await cli.client.invite({ ttlMs: INVITE_TTL_MS }).catch(() => undefined)
    : undefined
  if (made === undefined)
    return `To add a machine, run ${formatPopuliCommand(cli, 'invite')} here, and \`populi up\` there.\n`
  const { invite } = made
  const words = await cli.client.words({ invite, isNew: true })
  return words.words !== undefined
    ? `On the next machine, run \`populi up\` within 15 minutes and type these three words:\n${formatInviteWords(cli, words)}Instead of the words, you can paste this invite:\n\n${invite}\n\n`
    : `On the next machine, run \`populi up\` within 15 minutes and paste this invite:\n\n${invite}\n\n`
}

/** Formats a `populi` command in backticks, with the flags that select the current mesh. */
export function formatPopuliCommand(cli: Cli, ...words: readonly string[]): string {
  return `\`${quoteForShell(['populi', ...words, ...cli.meshWords])}\``
}
