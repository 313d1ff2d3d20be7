import type { Command } from 'commander'
import { addCommand, type Cli, mentionOtherParts } from '../../../cli/index.ts'
import { type Colour, printable } from '../../../cli/render/index.ts'
import { formatRunDifference } from '../difference-text.ts'
import { RUN_CALLS } from '../spec.ts'

const COLOURS: Readonly<Record<string, Colour>> = { '+': 'green', '-': 'red', '@': 'cyan', '#': 'bold' }

export function addDiff(cli: Cli, program: Command): void {
  addCommand(cli, program, 'diff', {
    group: 'tasks',
    summary: 'show what was different between two tasks',
    description:
      'Lists the options, variables, commits and machines that differ, and then prints a unified diff of the uploaded files, with uncommitted changes. It prints no values of variables, and only names env files, files whose changes show a stored secret, and ignored or outside files whose changes show something like a key. With one task, it compares with the folder as it is now. Type it on the machine where you typed the tasks.',
    examples: ['populi diff 4711 4712', "populi diff 'sweep[2]'"],
    run: async (_, typed) => {
      const [one, other] = await Promise.all([
        cli.task(typed[0] ?? '', 'own'),
        typed[1] === undefined ? undefined : cli.task(typed[1], 'own'),
      ])
      for (const [at, id] of [one, other].entries()) if (id) await mentionOtherParts(cli, typed[at] ?? '', id)
      const difference = await cli.clientOf(RUN_CALLS).compareRuns({ one, other })
      const show = (line: string): string => {
        const [colour, text] = [
          COLOURS[line.charAt(0)],
          line.replace(/\r$/, '').split('\t').map(printable).join('\t'),
        ]
        return colour ? cli.display.paint(colour, text) : text
      }
      await cli.answer(difference, () => {
        const text = formatRunDifference(difference)
        return cli.io.stdout.isTerminal ? text.split('\n').map(show).join('\n') : text
      })
    },
  })
    .argument('<task>', 'id or name of a task, or `last`')
    .argument('[other]', 'the task to compare it with')
}
