import type { Command } from 'commander'
import { invalidInput } from '../../../base/index.ts'
import { choiceKind, parseValueOrThrow } from '../../../base/values/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { capitalizeFirst, printable } from '../../../cli/render/index.ts'
import { refuseOnMacos } from '../../../os/index.ts'
import { GUESTS_CALLS, type GuestsView } from '../spec.ts'

interface ShareOptions {
  readonly path?: readonly string[]
  readonly privateFiles?: boolean
  readonly hostNetwork?: boolean
}

export function addGuests(cli: Cli, program: Command): void {
  addCommand(cli, program, 'guests', {
    group: 'machines',
    summary: 'show or choose which submitters and workers are trusted here',
    description:
      'A machine with the role submitter is a guest: its tasks run in a sandbox of bubblewrap. Without arguments, the command tries the sandbox and lists what each submitter can reach. `share` gives new tasks of a guest what its options name, and takes away the rest. After `trust`, tasks of that submitter can do everything that the account of this node can do, which includes acting as this machine. `confine` ends that for new tasks. A machine with the role worker gets a task with secrets or a `.env` file only if `--on` names it, or after `trust`. Each choice counts on this machine only.',
    examples: [
      'populi guests',
      'populi guests share friend --path models',
      'populi guests trust ci',
      'populi guests confine ci',
    ],
    run: async (options, [word, node]) => {
      if (word !== 'trust' && word !== 'confine') refuseOnMacos('guests')
      const action = word && parseValueOrThrow(choiceKind(['share', 'trust', 'confine']), 'action', word)
      if (action && node === undefined)
        throw invalidInput('node', '', `the name of a machine, as in \`populi guests ${action} ci\``)
      const { path: paths = [], privateFiles = false, hostNetwork = false } = options as ShareOptions
      if (action === 'share' && node !== undefined)
        await cli.clientOf(GUESTS_CALLS).shareWithGuest({ node, paths, privateFiles, hostNetwork })
      else if (paths.length > 0 || privateFiles || hostNetwork)
        throw invalidInput(
          'action',
          word ?? '',
          '`share` with these options, as in `populi guests share friend --path models`',
        )
      const change =
        node === undefined || action === 'share' ? undefined : { node, isTrusted: action === 'trust' }
      const view = await cli.clientOf(GUESTS_CALLS).guests({ change })
      const isWorker = view.workers?.some(({ nodeId }) => nodeId === node?.toLowerCase())
      await cli.answer(view, () => (isWorker ? '' : textOf(view)) + describeWorkers(view))
    },
  })
    .argument('[share|trust|confine]', 'what to do with the machine')
    .argument('[node]', 'name of the submitter or worker')
    .option(
      '--path <name>',
      'share this entry of `[paths]`, read-only; can be repeated',
      (name: string, earlier: readonly string[] = []) => [...earlier, name],
    )
    .option('--private-files', 'also share the files in those paths that other accounts cannot read')
    .option('--host-network', "share this machine's network, including the servers on its loopback")
}

function describeGuest(
  { nodeId, obstacle: blocker, reaches }: GuestsView['submitters'][number],
  general: GuestsView['obstacle'],
): string {
  const why = blocker && general === undefined ? `, because ${printable(blocker.cause)}; ${blocker.hint}` : ''
  const head = `${nodeId} is a guest: its tasks ${blocker ? `are refused${why}` : 'run in a sandbox'}.`
  if (reaches === undefined) return head
  const { paths, privateFiles, hostNetwork } = reaches
  return [
    head,
    `  network: the internet and your local network, ${hostNetwork ? 'and also' : 'but not'} the servers on this machine's loopback`,
    '  files: its own, and the system folders read-only',
    ...paths.map(
      ({ name, path }) =>
        `  path ${name}: ${printable(path)}, read-only, ${privateFiles ? 'including' : 'without'} private files`,
    ),
    ...(paths.length === 0
      ? [`  paths: none; \`populi guests share ${nodeId} --path NAME\` shares one`]
      : []),
  ].join('\n')
}

const describeWorkers = ({ workers }: GuestsView): string =>
  workers
    .map(({ nodeId, isTrusted }) =>
      isTrusted
        ? `The worker ${nodeId} is trusted with the secrets of this machine's tasks. \`populi guests confine ${nodeId}\` ends that.\n`
        : `The worker ${nodeId} gets secrets only with \`--on ${nodeId}\`, or after \`populi guests trust ${nodeId}\`.\n`,
    )
    .join('')

function textOf({ lends, obstacle: blocker, noOwnNetwork, submitters }: GuestsView): string {
  const lines = [
    blocker === undefined
      ? 'The sandbox for guests works on this machine.'
      : `This machine takes no guests, because ${printable(blocker.cause)}.\n${capitalizeFirst(blocker.hint)}.`,
    ...(noOwnNetwork === undefined
      ? []
      : [
          `Guests can reach the servers on this machine's loopback, because ${noOwnNetwork.cause}.\n${capitalizeFirst(noOwnNetwork.hint)}.`,
        ]),
    ...submitters.map((one) =>
      one.isTrusted
        ? `${one.nodeId} is trusted: its tasks can read the key of this node and act as this machine. \`populi guests confine ${one.nodeId}\` ends that.`
        : describeGuest(one, blocker),
    ),
    ...(submitters.length === 0
      ? ['The mesh has no submitter. `populi invite --role submitter` invites one.']
      : []),
    ...(lends ? [] : ['This machine runs no tasks of others until `populi lend on`.']),
  ]
  return `${lines.join('\n')}\n`
}
