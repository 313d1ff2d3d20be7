import type { Command } from 'commander'
import { type CodedError, invalidInput, isErrorWithCode } from '../../base/index.ts'
import { choiceKind, onOffKind, parseValueOrThrow } from '../../base/values/index.ts'
import { SWITCH_NAMES, type SwitchChange, type SwitchesView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { describeSwitchChange, renderSwitchesTable } from '../render/switches.ts'

/** The exit code when a setting keeps a switch off, or a machine will not apply the change. */
const EXIT_WITHOUT_EFFECT = 1

export type SwitchScopeOptions = Pick<SwitchChange, 'everywhere' | 'now'>

export function addSwitchCommand(cli: Cli, program: Command): void {
  const command = addCommand<SwitchScopeOptions>(cli, program, 'switch', {
    group: 'machines',
    summary: 'show or set the kill switches of this machine',
    values: { switch: SWITCH_NAMES },
    description:
      'A switch counts at once, needs no leader, and stays as it is after a restart. It can only take away: `on` does not allow anything that a setting forbids. The exit code is 1 if a setting keeps the switch off, or if a machine cannot follow --everywhere.',
    examples: ['populi switch', 'populi switch remote off', 'populi switch remote on --everywhere'],
    run: async ({ everywhere, now }, [named, word]) => {
      const name =
        named === undefined ? undefined : parseValueOrThrow(choiceKind(SWITCH_NAMES), 'switch', named)
      const on = word === undefined ? undefined : parseValueOrThrow(onOffKind, 'position of the switch', word)
      if (everywhere && (name !== 'remote' || on === undefined))
        throw misplaced('--everywhere', '`remote off` or `remote on`')
      if (now && (name !== 'remote' || on !== false)) throw misplaced('--now', '`remote off`')
      if (name !== undefined && on !== undefined) return setKillSwitch(cli, { name, on, everywhere, now })
      const view = await requestSwitches(cli, undefined)
      const switches = view.switches.filter((one) => one.name === (name ?? one.name))
      await cli.answer({ ...view, switches }, () => renderSwitchesTable(switches, cli.display.paint))
    },
  })
  addSwitchScopeOptions(command)
    .argument('[switch]', SWITCH_NAMES.join(', '))
    .argument('[on|off]', 'its new position')
}

export const addSwitchScopeOptions = (command: Command): Command =>
  command
    .option('--everywhere', 'switch remote work on all machines of the mesh; needs the role admin')
    .option('--now', 'also end the remote tasks that run (default: let them finish)')

const misplaced = (got: string, words: string): CodedError =>
  invalidInput('option', got, `it only with ${words}`)

export async function setKillSwitch(cli: Cli, change: SwitchChange): Promise<void> {
  const view = await requestSwitches(cli, change)
  const isFollowed = (view.told?.machines ?? []).every(
    ({ outcome }) => outcome === 'obeyed' || outcome === 'away',
  )
  const isTurned = view.switches.some(({ name, on }) => name === change.name && on === change.on)
  if (!isFollowed || !isTurned) cli.exitCode = EXIT_WITHOUT_EFFECT
  await cli.answer(view, () => describeSwitchChange(change, view))
}

async function requestSwitches(
  cli: Cli,
  change: SwitchChange | undefined,
): Promise<SwitchesView & { nodeRuns: boolean }> {
  try {
    return { ...(await cli.client.switches({ change })), nodeRuns: true }
  } catch (thrown) {
    const isStopped = isErrorWithCode(thrown, 'node.not_running')
    if (!isStopped || change?.everywhere === true) throw thrown
    return { ...(await cli.deps.switchAtRest(cli.dataDir, { change })), nodeRuns: false }
  }
}
