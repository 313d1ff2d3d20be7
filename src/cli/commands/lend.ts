import type { Command } from 'commander'
import { isErrorWithCode } from '../../base/index.ts'
import { onOffKind, parseValueOrThrow } from '../../base/values/index.ts'
import type { LendingStatusView } from '../../node/control/index.ts'
import { isMacos } from '../../os/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { formatPopuliCommand, printPermissionAdvice } from '../setup/introduction.ts'

/** The exit code when another setting overrides the requested change. */
const EXIT_WITHOUT_EFFECT = 1

interface Answer extends LendingStatusView {
  readonly nodeRuns: boolean
}

export function addLendCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'lend', {
    group: 'machines',
    summary: 'let your other machines run tasks on this one, or end that',
    description:
      'Without on or off, the command tells how it stands. Off is the default. Tasks of admins can do everything that the account of the node can do, and those of submitters run in a sandbox. The choice is kept as one line in populi.toml, and a running node follows at once: after `off`, it takes no new tasks, and running ones may finish. Using other machines needs no permission here. The exit code is 1 if another setting keeps the command from having an effect.',
    examples: ['populi lend on', 'populi lend'],
    run: async (_, [word]) => {
      const on = word === undefined ? undefined : parseValueOrThrow(onOffKind, 'argument', word)
      const answer = await requestLend(cli, on)
      if (on !== undefined && answer.lends !== on) cli.exitCode = EXIT_WITHOUT_EFFECT
      await cli.answer(answer, textOf)
      if (on !== true || !answer.lends) return
      await printPermissionAdvice(cli, true)
      if (!cli.json && !isMacos())
        await cli.say(`${formatPopuliCommand(cli, 'doctor', '--test')} proves it with real tasks.\n`)
    },
  }).argument('[on|off]', 'whether this machine runs tasks of the others')
}

async function requestLend(cli: Cli, on: boolean | undefined): Promise<Answer> {
  try {
    return { ...(await cli.client.lend({ on })), nodeRuns: true }
  } catch (thrown) {
    if (!isErrorWithCode(thrown, 'node.not_running')) throw thrown
    const { lends, because } = await cli.deps.lendAtRest({ dataDir: cli.dataDir, on })
    return { lends, because, nodeRuns: false }
  }
}

function stateText(lends: boolean): string {
  if (isMacos())
    return lends
      ? 'Your other machines may read and write the files of this account with `populi cp`, reach its ports with `populi forward`, and leave tasks with it as their keeper. This machine runs no commands, because it is a Mac.'
      : 'Your other machines may not use the files and ports of this machine. It runs no commands in any case, because it is a Mac.'
  return lends
    ? 'This machine runs tasks of your other machines, with all that the account of its node may do. Tasks of submitters run in a sandbox, unless `populi guests` shows them as trusted.'
    : 'This machine runs no tasks of your other machines.'
}

function textOf({ lends, because, nodeRuns }: Answer): string {
  const reason =
    because.length === 0
      ? `To change this, use \`populi lend ${lends ? 'off' : 'on'}\`.`
      : `\`populi lend\` cannot change this, because ${because.join(' and ')}.`
  const when = nodeRuns ? '' : '\nIts node is not running, so this counts from the next start.'
  return `${stateText(lends)}\n${reason}${when}\n`
}
