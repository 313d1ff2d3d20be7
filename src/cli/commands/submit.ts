import type { Command } from 'commander'
import { CodedError, neverRestarts, reservationOf, restartsAlways, type TaskId } from '../../base/index.ts'
import { findControlSocket, type RunRequest, type TaskView, toJson } from '../../node/control/index.ts'
import type { Dependencies } from '../../node/task-options/index.ts'
import { asksForResources } from '../../task/index.ts'
import { applyArrayOptions } from '../array-options.ts'
import { addCommand, type Cli } from '../command.ts'
import { exitCodeOfTask } from '../exit-code.ts'
import { TransferProgressLine } from '../files-line.ts'
import { checkNodeSupportsRequest, isOlderNode } from '../older-node.ts'
import { warnAboutUnreplacedPaths } from '../path-warnings.ts'
import { applyProjectOptions } from '../project/project-options.ts'
import { formatSnapshotSpaceWarning, formatUploadSummary } from '../render/files.ts'
import { formatUploadWarnings } from '../render/index.ts'
import { formatKeeperNote, formatTaskEndClause } from '../render/task.ts'
import { duration } from '../render/time.ts'
import { addTaskArguments, buildRunRequest, SHORT_HELP_OPTIONS, type TaskFlags } from '../task-request.ts'
import { addTaskVariables } from '../variable-options.ts'
import { warnAboutMissingVariables } from '../variable-warnings.ts'
import { buildNoCheckpointWarning } from './run-session.ts'

function keeperText(task: TaskView, request: RunRequest): string | undefined {
  const { submitter, needsThisNode, noKeeper, endedUnixMs } = task
  if (endedUnixMs !== undefined) return undefined
  if (submitter !== undefined) return formatKeeperNote(task)
  const need = needText(task, request)
  return need && noKeeper && (needsThisNode || repeats(request))
    ? `${need}\npopuli: no other machine keeps it (${noKeeper})`
    : need
}

/** A command that works on the real files of its machine may not be safe to repeat, such as a rotation of backups. */
function restartText(
  { submitter, needsThisNode, endedUnixMs }: TaskView,
  request: RunRequest,
): string | undefined {
  const { folder, demand, on, fallback, machines } = request
  const usesRealFiles = folder === undefined || demand?.resources?.paths !== undefined
  if (!usesRealFiles || endedUnixMs !== undefined || machines !== undefined) return undefined
  if (repeats(request) || neverRestarts(demand?.resources)) return undefined
  const isAtSubmitter = needsThisNode === 'runs_here' || (on !== undefined && on === submitter)
  const isPlacedAgain =
    on === undefined || (fallback === undefined && asksForResources({ demand: demand ?? {} }))
  return isAtSubmitter || fallback === 'local' || (isPlacedAgain && fallback !== 'none')
    ? 'if its machine reboots, the command starts again from the beginning, unless it has `--restart never`'
    : undefined
}

const repeats = ({ retries = 0, folder, demand }: RunRequest): boolean =>
  retries > 0 || folder?.checkpoint !== undefined || restartsAlways(demand?.resources)

/** Tells the user which machines must stay on, for a task that was not handed over to another machine. */
function needText(task: TaskView, request: RunRequest): string | undefined {
  const { needsThisNode, state, node, reason, waits, members, bound, endsWithinMs = 0 } = task
  if (state === 'leasing' && members === undefined)
    return 'the task waits on this machine for a lease, which needs a majority of the voters; `populi status` shows which are missing'
  if (needsThisNode === 'runs_here')
    return `the task runs on this machine, so it stops while the machine is suspended or off${neverRestarts(request.demand?.resources) ? '' : ', and begins again after a restart'}`
  if (needsThisNode === 'waits_here')
    return waits !== undefined || members !== undefined || reason === 'session_busy'
      ? 'this machine starts the work in its turn, so nothing starts while it is suspended or off'
      : `the task waits on this machine for ${request.on ?? 'a free node'}, so it does not start while this machine is suspended or off`
  if (needsThisNode === 'only_voter')
    return `the task needs a lease, and the voters have no majority without this machine: when it sleeps, ${node} has to end the task within ${duration(endsWithinMs)}`
  if (state === 'offered') return `this machine has to stay on until ${node} has started the task`
  if (state !== 'running') return undefined
  const again = repeats(request) ? '; another attempt would begin only when this machine is on' : ''
  return bound === undefined
    ? `the task runs on ${node} and needs a majority of the voters, which they have without this machine, so it may be switched off${again}`
    : `the task runs on ${node}, and all other machines may be switched off${again}`
}

const NO_INPUT =
  'warning: the command does not get the standard input of `populi submit`; put it into a file, or use `populi run`'

const volumesText = ({ demand }: RunRequest): string | undefined =>
  restartsAlways(demand?.resources) && demand?.resources?.image !== undefined
    ? "the image's volumes last through restarts, and are deleted when the task is cancelled or fails; keep lasting data in a `--path`"
    : undefined

/** Says that the task will never start, because an `--after` dependency has failed or was cancelled. */
async function failedDependencyText(cli: Cli, { after = [] }: RunRequest): Promise<string | undefined> {
  for (const { taskId: id } of after.filter(({ anyEnd }) => !anyEnd)) {
    const { state } = await cli.client.task(id)
    if (state === 'failed' || state === 'cancelled')
      return `task ${id} ${state === 'failed' ? 'has failed' : 'was cancelled'}, so this one is cancelled without running; \`--after ${id}:any\` would run it all the same`
  }
  return undefined
}

const watchText = (id: TaskId, { array }: RunRequest): string =>
  array === undefined
    ? `\`populi logs -f ${id}\` shows its output`
    : `\`populi wait ${id}\` shows its progress, and \`populi logs --members ${id}\` the output of its members`

async function sayRemarks(cli: Cli, remarks: readonly (string | undefined)[]): Promise<void> {
  for (const remark of remarks) if (remark !== undefined) await cli.say(`populi: ${remark}\n`)
}

const idLine = (task: TaskView): string => `${task.taskId}\n`

type SubmitOptions = TaskFlags & { readonly after?: Dependencies }

async function buildSubmission(
  cli: Cli,
  command: Command,
  options: SubmitOptions,
  argv: readonly string[],
): Promise<RunRequest> {
  const all = await applyProjectOptions(cli, command, 'submit', options)
  const single = await addTaskVariables(cli.io, all, buildRunRequest(cli, all, argv))
  const request = {
    ...(await applyArrayOptions(cli, all, single)),
    ...(single.keeper === '' && { keeper: undefined }),
  }
  const after = new Map<TaskId, boolean>()
  for (const { typed, anyEnd } of all.after ?? []) {
    const id = await cli.task(typed)
    after.set(id, anyEnd && after.get(id) !== false)
  }
  return after.size === 0
    ? request
    : { ...request, after: Array.from(after, ([taskId, anyEnd]) => ({ taskId, anyEnd })) }
}

export function addRequestCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<SubmitOptions>(cli, program, 'request', {
    group: 'setup',
    summary: 'print the request of a task, for a program that sends it',
    usualOptions: SHORT_HELP_OPTIONS,
    description:
      'Takes the options of `populi submit` and the project file, and prints the socket of the node and the request as JSON. It starts nothing. The Python package uses it. The request contains the values of `--env NAME` and `--env-file`.',
    examples: ['populi request --gpus 1 -- python3 train.py'],
    run: async (options, argv) => {
      if (await isOlderNode(cli, '0.3')) {
        const { version } = await cli.client.status()
        throw new CodedError('control.older_node', { version, options: 'parts of this request' })
      }
      const request = await buildSubmission(cli, command, options, argv)
      await cli.answer({ socket: await findControlSocket(cli.dataDir), request }, (all) => `${toJson(all)}\n`)
    },
  })
  addTaskArguments(cli, command, 'submit')
}

export function addSubmitCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<SubmitOptions>(cli, program, 'submit', {
    group: 'run',
    summary: 'run a command in the background and print the id of its task',
    usualOptions: [
      ...SHORT_HELP_OPTIONS,
      '--checkpoint',
      '--retries',
      '--after',
      '--array',
      '--each',
      '--keeper',
    ],
    description:
      'The command keeps running after you log out, and while this node is restarted or away. `populi logs` shows its output. A line on standard error says which machines have to stay on. The command gets no standard input.',
    examples: [
      'populi submit --on attic --gpus 1 -- python3 train.py',
      'id=$(populi submit --deadline 8h -- make all) && populi logs -f $id && populi wait $id',
    ],
    run: async (options, argv) => {
      const request = {
        ...(await buildSubmission(cli, command, options, argv)),
        ...(!cli.json && { awaitsStart: true }),
      }
      await checkNodeSupportsRequest(cli, request)
      await warnAboutUnreplacedPaths(cli, request)
      await warnAboutMissingVariables(cli, request)
      const task = await cli.client.submit(request)
      await cli.answer(task, idLine)
      const isUnplaced = task.state === 'failed' && task.node === undefined && task.error !== undefined
      // A failed placement exits non-zero only if the task reserves cores or memory. Otherwise scripts rely on exit code 0, as in version 0.2.
      if (isUnplaced && reservationOf(request.demand?.resources) !== undefined)
        cli.exitCode = exitCodeOfTask(task)
      if (cli.json) return
      const { sent } = task.folder ?? {}
      const aboutInputs = [
        sent && formatUploadSummary(sent, request.folder?.inside),
        sent && formatSnapshotSpaceWarning(sent),
        ...(sent ? formatUploadWarnings(sent) : []),
        options.each !== '-' && (await cli.io.hasUnreadInput()) ? NO_INPUT : undefined,
      ]
      // A command may have failed already, for the lack of these very inputs.
      if (!isUnplaced) await sayRemarks(cli, aboutInputs)
      if (task.state === 'failed') return cli.say(`populi: task ${formatTaskEndClause(task)}\n`)
      await sayRemarks(cli, [
        (await failedDependencyText(cli, request)) ?? keeperText(task, request),
        restartText(task, request),
        volumesText(request),
        await buildNoCheckpointWarning(cli, request, task.taskId),
        // Suggest how to follow the task only on a terminal. Scripts need just the id.
        cli.io.stdout.isTerminal ? watchText(task.taskId, request) : undefined,
      ])
      if (!cli.io.stderr.isTerminal) return
      if (task.submitter !== undefined) await followHandOver(cli, task, request)
      else if (sent !== undefined && task.members === undefined) await followFiles(cli, task)
    },
  })
  addTaskArguments(cli, command, 'submit')
}

const POLL_EVERY_MS = 250

/** Shows upload progress until this machine may sleep or the task has to wait for a node. Ctrl-C does not cancel the task. */
async function followFiles(cli: Cli, { taskId: id, needsThisNode, state: first }: TaskView): Promise<void> {
  if (first === 'running') return
  const line = new TransferProgressLine(cli.io)
  for (;;) {
    const { state, node, folder, pull } = await cli.client.task(id)
    if (state !== 'placing' && state !== 'leasing' && state !== 'offered') {
      await line.clear()
      if (state === 'running' && needsThisNode === undefined)
        await cli.say(`populi: ${node} has everything that task ${id} needs: this machine may sleep now\n`)
      return
    }
    if (pull !== undefined) await line.replace(`${node} is fetching ${pull.image}: ${pull.line}`)
    else if (folder?.moved !== undefined) await line.show(folder.moved, node)
    await cli.io.pause(POLL_EVERY_MS)
  }
}

/** Shows progress until the keeper (the machine that takes over the task) accepts or refuses it. Ctrl-C does not cancel the hand-over. */
async function followHandOver(cli: Cli, first: TaskView, request: RunRequest): Promise<void> {
  if (first.needsThisNode === undefined) return
  const line = new TransferProgressLine(cli.io)
  let task = first
  while (task.source === 'note' && task.needsThisNode !== undefined) {
    if (task.folder?.moved !== undefined) await line.show(task.folder.moved, task.submitter)
    await cli.io.pause(POLL_EVERY_MS)
    task = await cli.client.task(task.taskId)
  }
  await line.clear()
  const text =
    task.submitter === undefined
      ? `${first.submitter} has refused the task, so this machine has to stay on`
      : keeperText(task, request)
  await cli.say(`populi: ${text ?? `task ${formatTaskEndClause(task)}`}\n`)
}
