/** `populi wakeable` and `populi sleep-when-idle`, which set how this machine wakes and sleeps. */

import type { Command } from 'commander'
import { formatDuration, onOffKind, parseValueOrThrow } from '../../../base/values/index.ts'
import { addCommand, type Cli, EXIT_FAILED } from '../../../cli/index.ts'
import { joinWithAnd, printable } from '../../../cli/render/index.ts'
import { refuseOnMacos } from '../../../os/index.ts'
import {
  idleTimeoutKind,
  WAKE_CALLS,
  WAKE_SETTINGS,
  type WakeSettingsChange,
  type WakeSettingsView,
} from '../spec.ts'

const KEPT = 'The choice is kept in populi.toml, and the running node follows at once.'

export function addWakeable(cli: Cli, program: Command): void {
  addCommand(cli, program, 'wakeable', {
    group: 'machines',
    summary: 'let your other machines wake this one, or end that',
    description: `Without on or off, the command shows the setting. Off is the default. With on, the other machines learn the hardware address of this one, and wake it for work that needs it. ${KEPT}`,
    examples: ['populi wakeable on', 'populi wakeable'],
    run: (_, [word]) =>
      change(cli, word === undefined ? {} : { wakeable: parseValueOrThrow(onOffKind, 'argument', word) }),
  }).argument('[on|off]', 'whether the mesh may wake this machine')
}

export function addSleepWhenIdle(cli: Cli, program: Command): void {
  addCommand(cli, program, 'sleep-when-idle', {
    group: 'machines',
    summary: 'suspend this machine again after the mesh has woken it',
    description: `The machine suspends only if the mesh has woken it, and if nothing has run and nobody was logged in for this long. Off is the default. A duration also switches \`populi wakeable\` on. ${KEPT}`,
    examples: ['populi sleep-when-idle 20min', 'populi sleep-when-idle off'],
    run: (_, [word]) => {
      if (word === undefined) return change(cli, {})
      const sleepWhenIdleMs = parseValueOrThrow(idleTimeoutKind, 'duration', word)
      if (sleepWhenIdleMs > 0) refuseOnMacos('sleep-when-idle')
      return change(cli, { sleepWhenIdleMs, ...(sleepWhenIdleMs > 0 && { wakeable: true }) })
    },
  }).argument('[duration|off]', 'such as 20min; without it, the command shows the setting')
}

async function change(cli: Cli, asked: WakeSettingsChange): Promise<void> {
  const view = await cli.clientOf(WAKE_CALLS).wakeSettings(asked)
  await cli.answer(view, textOf)
  if (asked.wakeable === true && view.wakeable && !cli.json) await warnVoter(cli)
  for (const name of ['wakeable', 'sleepWhenIdleMs'] as const) {
    if (asked[name] === undefined || asked[name] === view[name]) continue
    const { env, flag } = WAKE_SETTINGS[name]
    await cli.tell(`the node was started with ${env[0]} or --${flag}, which overrides populi.toml`)
    cli.exitCode = EXIT_FAILED
  }
}

async function warnVoter(cli: Cli): Promise<void> {
  const { nodeId, authority } = await cli.client.status()
  if (authority.voters.includes(nodeId))
    await cli.tell(
      'this machine is a voter, so a schedule wakes it only while the other voters have a majority; to give up its vote, set `voter = "never"` under `[authority]` in populi.toml',
    )
}

function textOf({ wakeable, sleepWhenIdleMs, cards }: WakeSettingsView): string {
  if (!wakeable)
    return 'The mesh does not wake or suspend this machine. To change this, use `populi wakeable on`.\n'
  const through = joinWithAnd(cards.map(({ name, mac, cidr }) => `${name} (${mac}, ${cidr})`))
  const waking =
    cards.length === 0
      ? 'The mesh may wake this machine, but it has no network card with an IPv4 address for that.'
      : `The mesh may wake this machine through ${printable(through)}. \`populi doctor\` checks whether wake-on-LAN is on.`
  const sleeping =
    sleepWhenIdleMs === 0
      ? 'It then stays awake. To change this, use `populi sleep-when-idle 20min`.'
      : `It then suspends again when nothing has run and nobody was logged in for ${formatDuration(sleepWhenIdleMs)}.`
  return `${waking}\n${sleeping}\n`
}
