import type { Command } from 'commander'
import {
  isEndless,
  isStepWait,
  keepsCopy,
  type Notice,
  neverRestarts,
  notice,
  reservationOf,
  type TaskId,
  WAIT_RULE_REASONS,
} from '../../base/index.ts'
import { findControlSocket, type RunRequest, type TaskView, toJson } from '../../node/control/index.ts'
import type { Dependencies } from '../../node/task-options/index.ts'
import { applyArrayOptions } from '../array-options.ts'
import { addCommand, type Cli, findFeatureNeed, VERBOSE_OPTION } from '../command.ts'
import { exitCodeOfTask } from '../exit-code.ts'
import { TransferProgressLine } from '../files-line.ts'
import { warnAboutUnreplacedPaths } from '../path-warnings.ts'
import { applyProjectOptions } from '../project/project-options.ts'
import { listUploadNotices } from '../render/file-notices.ts'
import { formatFileCountAndSize, formatUploadSummary } from '../render/files.ts'
import { formatKeeperNote, formatTaskEndClause } from '../render/task.ts'
import { duration } from '../render/time.ts'
import {
  addTaskArguments,
  buildTypedRequest,
  resolveDependencies,
  SHORT_HELP_OPTIONS,
  type TaskFlags,
} from '../task-request.ts'

function keeperText(task: TaskView, request: RunRequest): string | undefined {
  const { submitter, needsThisNode, noKeeper, endedUnixMs } = task
  if (endedUnixMs !== undefined) return undefined
  if (submitter !== undefined) return formatKeeperNote(task)
  const need = needText(task, request)
  return need && noKeeper && (needsThisNode || repeats(request))
    ? `${need}; no other machine keeps it (${noKeeper})`
    : need
}

const repeats = ({ retries = 0, folder, demand }: RunRequest): boolean =>
  retries > 0 || folder?.checkpoint !== undefined || isEndless(demand?.resources)

/** Tells the user which machines must stay on, for a task that was not handed over to another machine. */
function needText(task: TaskView, request: RunRequest): string | undefined {
  const { needsThisNode, state, node, reason, waits, members, bound, endsWithinMs = 0 } = task
  if (state === 'leasing' && members === undefined)
    return 'the task waits on this machine for a lease, which needs a majority of the voters; `populi status` shows which are missing'
  if (needsThisNode === 'runs_here')
    return `the task runs on this machine, so it stops while the machine is suspended or off${neverRestarts(request.demand?.resources) ? '' : ', and begins again after a restart'}`
  if (state === 'queued' && reason === 'preparing')
    return 'this machine has to stay on until a worker has started the task'
  if (needsThisNode === 'waits_here')
    return waits !== undefined || members !== undefined || WAIT_RULE_REASONS.some((one) => one === reason)
      ? 'the work waits in the queue of this machine, so nothing starts while it is suspended or off'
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

/** Says that the task will never start, because an `--after` dependency has failed or was cancelled. */
async function listFailedDependency(cli: Cli, { after = [] }: RunRequest): Promise<Notice[]> {
  for (const { taskId: id } of after.filter(({ anyEnd }) => !anyEnd)) {
    const { state } = await cli.client.task(id)
    if (state === 'failed' || state === 'cancelled')
      return notice('task.dependency_failed', {
        task: id,
        ended: state === 'failed' ? 'has failed' : 'was cancelled',
      })
  }
  return []
}

const watchText = (id: TaskId, { array }: RunRequest): string =>
  array === undefined
    ? `\`populi logs -f ${id}\` shows its output`
    : `\`populi wait ${id}\` shows its progress, and \`populi logs --members ${id}\` the output of its members`

const idLine = (task: TaskView): string => `${task.taskId}\n`

type SubmitOptions = TaskFlags & { readonly after?: Dependencies }

async function buildSubmission(
  cli: Cli,
  command: Command,
  options: SubmitOptions,
  argv: readonly string[],
): Promise<RunRequest> {
  const all = await applyProjectOptions(cli, command, 'submit', options)
  const single = await buildTypedRequest(cli, all, argv)
  const request = {
    ...(await applyArrayOptions(cli, all, single)),
    ...(single.keeper === '' && { keeper: undefined }),
  }
  const after = await resolveDependencies(cli, all.after)
  return after ? { ...request, after } : request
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
      // Any call fails if the node is stopped or outdated, which the program that sends the request could not explain.
      await cli.client.orders()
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
      '--grid',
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
      await warnAboutUnreplacedPaths(cli, request)
      const task = await cli.client.submit(request)
      await cli.answer(task, idLine)
      const isUnplaced = task.state === 'failed' && task.node === undefined && task.error !== undefined
      // A failed placement exits non-zero only if the task reserves cores or memory. Otherwise the manual promises exit code 0, and scripts rely on it.
      if (isUnplaced && reservationOf(request.demand?.resources) !== undefined)
        cli.exitCode = exitCodeOfTask(task)
      if (cli.json) return
      const { sent } = task.folder ?? {}
      const { inside } = request.folder ?? {}
      const { resources } = request.demand ?? {}
      const hasInput = options.each !== '-' && (await cli.io.hasUnreadInput())
      const doomed = await listFailedDependency(cli, request)
      if (sent && cli.notices.isVerbose) await cli.say(`populi: ${formatUploadSummary(sent, inside)}\n`)
      // A command may have failed already, for the lack of these very inputs.
      if (!isUnplaced)
        await cli.notices.print(
          [
            doomed,
            ...(await Promise.all(
              cli.features.map((one) => one.listSubmitNotices?.(cli, task, request) ?? []),
            )),
            sent ? listUploadNotices(sent, inside, cli.inputs) : [],
            notice('files.not_in_snapshot', {
              paths:
                sent?.unsaved && `${formatFileCountAndSize(sent.unsaved)} for which the store has no space`,
            }),
            notice('task.input_unused', {
              reader: hasInput ? 'a submitted command gets' : undefined,
              advice: 'put it into a file, or use `populi run`',
            }),
            keepsCopy(resources) && resources?.image !== undefined && task.server === undefined
              ? notice('task.volumes_deleted', {})
              : [],
          ].flat(),
        )
      if (task.replaced) await cli.tell(`it replaces the server of task ${task.replaced}, and keeps its data`)
      if (task.state === 'failed') return cli.say(`populi: task ${formatTaskEndClause(task)}\n`)
      const text = doomed.length === 0 && (await describeNeed(cli, task, request))
      if (text) await cli.say(`populi: ${text}\n`)
      if (cli.notices.isVerbose) await cli.tell(`${watchText(task.taskId, request)}`)
    },
  })
  addTaskArguments(cli, command, 'submit').option(...VERBOSE_OPTION)
}

const POLL_EVERY_MS = 250

const STARTING: readonly string[] = ['placing', 'leasing', 'offered']

/** Says whether this machine may sleep. On a terminal, it first shows the upload until that is known. Ctrl-C does not cancel the task. */
async function describeNeed(cli: Cli, first: TaskView, request: RunRequest): Promise<string | undefined> {
  const uploads = first.folder !== undefined && first.members === undefined
  const isUnderWay = ({ state, source, needsThisNode, reason = '' }: TaskView): boolean =>
    first.submitter === undefined
      ? uploads &&
        (STARTING.includes(state) ? !isStepWait(reason) : state === 'queued' && reason === 'preparing')
      : source === 'note' && needsThisNode !== undefined
  if (!cli.io.stderr.isTerminal || !isUnderWay(first))
    return (await findFeatureNeed(cli, first)) ?? keeperText(first, request)
  const line = new TransferProgressLine(cli.io)
  let task = first
  while (isUnderWay(task)) {
    const { pull, folder, node = (pull ?? folder?.moved)?.node ?? task.submitter } = task
    const text = pull ? `${node} is fetching ${pull.image}: ${pull.line}` : keeperText(first, request)
    if (folder?.moved !== undefined && pull === undefined) await line.show(folder.moved, node)
    else if (text !== undefined) await line.replace(text)
    await cli.io.pause(POLL_EVERY_MS)
    task = await cli.client.task(first.taskId)
  }
  await line.clear()
  if (first.submitter !== undefined && task.submitter === undefined)
    return `${first.submitter} has refused the task, so this machine has to stay on`
  if (first.submitter !== undefined)
    return (
      (await findFeatureNeed(cli, task)) ?? keeperText(task, request) ?? `task ${formatTaskEndClause(task)}`
    )
  const needsThisNode = task.state === 'queued' ? 'waits_here' : first.needsThisNode
  const isFree = task.state === 'running' && needsThisNode === undefined
  return isFree
    ? `${task.node} has everything that task ${first.taskId} needs: this machine may sleep now`
    : keeperText({ ...task, needsThisNode }, request)
}
