import type { Command } from 'commander'
import { CodedError } from '../../../base/index.ts'
import { choiceKind, parseValueOrThrow } from '../../../base/values/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { capitalizeFirst, printable } from '../../../cli/render/index.ts'
import { refuseOnMacos } from '../../../os/index.ts'
import { GUESTS_CALLS, type GuestsView } from '../spec.ts'

export function addGuests(cli: Cli, program: Command): void {
  addCommand(cli, program, 'guests', {
    group: 'machines',
    summary: 'show or choose which submitters run in a sandbox here',
    description:
      'A machine with the role submitter is a guest: its tasks run in a sandbox of bubblewrap. Without arguments, the command tries the sandbox and lists the submitters. After `trust`, tasks of that submitter can do everything that the account of this node can do, which includes acting as this machine. `confine` ends that for new tasks. The choice counts on this machine only.',
    examples: ['populi guests', 'populi guests trust ci', 'populi guests confine ci'],
    run: async (_, [word, node]) => {
      refuseOnMacos('guests')
      const action = word && parseValueOrThrow(choiceKind(['trust', 'confine']), 'action', word)
      if (action && node === undefined)
        throw new CodedError('input.invalid', {
          field: 'node',
          got: '',
          accepts: `the name of a submitter, as in \`populi guests ${action} ci\``,
        })
      const change = node === undefined ? undefined : { node, isTrusted: action === 'trust' }
      await cli.answer(await cli.clientOf(GUESTS_CALLS).guests({ change }), textOf)
    },
  })
    .argument('[trust|confine]', 'what to do with the submitter')
    .argument('[node]', 'name of the submitter')
}

function textOf({ lends, obstacle: blocker, submitters }: GuestsView): string {
  const guest = blocker === undefined ? 'its tasks run in a sandbox' : 'its tasks are refused'
  const lines = [
    blocker === undefined
      ? 'The sandbox for guests works on this machine.'
      : `This machine takes no guests, because ${printable(blocker.cause)}.\n${capitalizeFirst(blocker.hint)}.`,
    ...submitters.map(({ nodeId, isTrusted }) =>
      isTrusted
        ? `${nodeId} is trusted: its tasks can read the key of this node and act as this machine. \`populi guests confine ${nodeId}\` ends that.`
        : `${nodeId} is a guest: ${guest}.`,
    ),
    ...(submitters.length === 0
      ? ['The mesh has no submitter. `populi invite --role submitter` invites one.']
      : []),
    ...(lends ? [] : ['This machine runs no tasks of others until `populi lend on`.']),
  ]
  return `${lines.join('\n')}\n`
}
