import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { type Reach, reachOptions, turn } from './switch.ts'

export function addRollout(cli: Cli, program: Command): void {
  const rollout = program
    .command('rollout')
    .description('introduce remote work step by step, and take it back')
  for (const add of [addDrill, addBack]) add(cli, rollout)
}

function addDrill(cli: Cli, rollout: Command): void {
  addCommand(
    cli,
    rollout,
    'drill',
    {
      summary: 'prove that the kill switches of this version work',
      description:
        'The drill starts two nodes on loopback, and does not touch your mesh. For each switch it must count traffic while the switch is on, and none at either end while it is off. It also cancels tasks, kills a worker, and searches the logs for planted secrets. The exit code is 1 if a trial fails.',
      examples: ['populi rollout drill'],
    },
    async () => (await import('../drill/drill.ts')).drill(cli),
  )
}

function addBack(cli: Cli, rollout: Command): void {
  const command = addCommand<Reach>(
    cli,
    rollout,
    'back',
    {
      summary: 'switch remote work off at once',
      description:
        'With --everywhere, all connected machines follow at once, even without a leader, and the others when they are back.',
      examples: ['populi rollout back', 'populi rollout back --everywhere --now'],
    },
    ({ everywhere, now }) => turn(cli, { name: 'remote', on: false, everywhere, now }),
  )
  reachOptions(command)
}
