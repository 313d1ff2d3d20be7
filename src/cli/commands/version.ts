import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'

export function addVersionCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'version', {
    group: 'setup',
    summary: 'print the version of this program',
    examples: ['populi version'],
    run: async () =>
      cli.answer(
        { version: cli.deps.version, runtime: process.version },
        ({ version }) => `populi ${version}\n`,
      ),
  })
}
