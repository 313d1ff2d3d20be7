/** `populi service` runs the node in the background and starts it at boot. */

import type { Command } from 'commander'
import { CodedError, isErrorWithCode } from '../../base/index.ts'
import {
  CORE_CALLS,
  type NodeEvent,
  type OrderRequest,
  RESTART_ORDER_REASON,
  UPGRADE_CALLS,
} from '../../node/control/index.ts'
import { addCommand, addParentCommand, type Cli } from '../command.ts'
import { nodeLogPath } from '../detached-node.ts'
import { exitCodeOfSignal } from '../exit-code.ts'
import { renderFields } from '../render/table.ts'
import { formatErrorSentences } from '../render/text.ts'
import { ago, moment } from '../render/time.ts'
import { adoptPriorities, findNodeProcess, hasGuardian, replaceNodeProcess } from '../service/node-process.ts'
import { untilCallingTaskEnded } from '../service/outside-task.ts'
import type { ServiceView } from '../service/service-manager.ts'

export function addServiceCommand(cli: Cli, program: Command): void {
  const service = addParentCommand(
    program,
    'service',
    'setup',
    'run the node in the background whenever this machine is on',
  )
  addInstall(cli, service)
  addStatus(cli, service)
  addRestart(cli, service)
  addRemove(cli, service)
}

function addInstall(cli: Cli, service: Command): void {
  addCommand(cli, service, 'install', {
    summary: 'start the node now and whenever this machine starts',
    description:
      'The node comes back after a failure. It runs with your account, and its commands find the programs that this shell and your login shell find. Its settings are in populi.toml in the data directory. Run the command again to bring the service up to date.',
    examples: ['populi service install'],
    run: async () => {
      // Fail early if the node has left its mesh, because the service could never start. `install` reports other problems of the data directory.
      await cli.deps.readMembership(cli.dataDir).catch((thrown: unknown) => {
        if (isErrorWithCode(thrown, 'node.left')) throw thrown
      })
      const installed = await cli.deps.service.install(cli.dataDir)
      await cli.answer(installed, () => renderService(cli, installed, undefined))
      if (cli.json) return
      if (installed.needsRestart)
        await cli.say('The service has changed. `populi service restart` applies the change.\n')
      await cli.say(formatLingerAdvice(cli, installed))
    },
  })
}

function addStatus(cli: Cli, service: Command): void {
  addCommand(cli, service, 'status', {
    summary: 'show whether the service runs, and its last failure',
    examples: ['populi service status'],
    run: async () => {
      const view = await cli.deps.service.status()
      if (view === undefined) throw new CodedError('service.absent')
      const lastFailure = await lastFailureOf(cli, view)
      await cli.answer({ ...view, lastFailure }, () => renderService(cli, view, lastFailure))
      if (!cli.json) await cli.say(formatLingerAdvice(cli, view))
    },
  })
}

function addRestart(cli: Cli, service: Command): void {
  addCommand<{ now?: boolean }>(cli, service, 'restart', {
    summary: 'start the node again without interrupting its tasks',
    description:
      'Tasks of `populi submit` and shells go on during the restart. The command first waits for those that a restart would end, such as a plain `populi run`, and the node gets no new tasks meanwhile. Ctrl-C ends the waiting, and the node goes on as before. Without a service, the new node runs in the background, with the flags and variables of the old one. Inside a task that the restart would end or cut off, the command returns, and the node restarts when that task has ended.',
    examples: ['populi service restart', 'populi service restart --now'],
    run: async ({ now = false }) => {
      await untilCallingTaskEnded(cli)
      const isInstalled = (await cli.deps.service.status()) !== undefined
      await (isInstalled ? restartService(cli, now) : restartWithoutService(cli, now))
    },
  }).option('--now', 'do not wait: end the tasks that cannot go on during a restart')
}

async function restartService(cli: Cli, now: boolean): Promise<void> {
  const { dataDir, state } = await ownService(cli)
  cli.dataDir = dataDir
  // Validate populi.toml before restarting, so that a typo does not take down a running node.
  await cli.deps.service.check(dataDir)
  const restart = async (): Promise<void> => {
    const view = await cli.deps.service.restart()
    await cli.answer(view, () => renderService(cli, view, undefined))
  }
  await (now || state !== 'running' ? restart() : afterDrain(cli, 'service', restart))
}

async function restartWithoutService(cli: Cli, now: boolean): Promise<void> {
  const { dataDir } = cli
  const client = cli.clientOf(UPGRADE_CALLS)
  const status = await client.status().catch((thrown: unknown) => {
    if (!isErrorWithCode(thrown, 'node.not_running', 'store.absent')) throw thrown
  })
  const node = status && findNodeProcess(dataDir, status.pid)
  if (!node) throw new CodedError('service.absent')
  await cli.deps.service.check(dataDir)
  if (!adoptPriorities(node))
    await cli.tell('the new node gets the low CPU priority of this command; `populi run --tty` avoids that')
  const restart = async (): Promise<void> => {
    await replaceNodeProcess(cli, node)
    const { nodeId, version, pid } = await client.status()
    const log = nodeLogPath(dataDir)
    const text = `${nodeId} runs populi ${version} in the background until the next reboot. Its log is ${log}.\n`
    await cli.answer({ state: 'running', dataDir, pid, log }, () => text)
  }
  if (!now) return afterDrain(cli, 'process', restart)
  await (cli.io.env['POPULI_TASK_ID'] ? deferRestart(cli) : restart())
}

async function deferRestart(cli: Cli): Promise<void> {
  const { dataDir } = cli
  await cli.deps.restartAfterTask(dataDir)
  const log = nodeLogPath(dataDir)
  const text = `The node restarts when this task has ended. A failure is reported in ${log}.\n`
  await cli.answer({ state: 'restarting', dataDir, log }, () => text)
}

function addRemove(cli: Cli, service: Command): void {
  addCommand(cli, service, 'remove', {
    summary: 'stop the node and remove the service; the data stay',
    examples: ['populi service remove'],
    run: async () => {
      const { dataDir } = await ownService(cli)
      await cli.deps.service.remove()
      await cli.deps.endSurvivingTasks(dataDir)
      await cli.answer(
        { dataDir },
        () => `The service is removed. The data of the node are still in ${dataDir}.\n`,
      )
    },
  })
}

/** Returns this account's only service. `--data-dir`, if given, must match it. @throws CodedError `service.absent`, `service.other_folder` */
async function ownService(cli: Cli): Promise<ServiceView> {
  const view = await cli.deps.service.status()
  if (view === undefined) throw new CodedError('service.absent')
  if (cli.isDataDirGiven && view.dataDir !== cli.dataDir)
    throw new CodedError('service.other_folder', { path: view.dataDir })
  return view
}

interface LastFailure {
  readonly atUnixMs: number
  readonly message: string
}

/** systemd forgets a failure at the next start, so earlier failures are read from the node's events. */
async function lastFailureOf(cli: Cli, view: ServiceView): Promise<LastFailure | undefined> {
  if (view.failure !== undefined) return { atUnixMs: view.sinceUnixMs ?? cli.io.now(), message: view.failure }
  if (view.state !== 'running') return undefined
  const query = { kinds: ['node'], node: undefined, sinceUnixMs: undefined, limit: 100 } as const
  const events = await cli.deps
    .connect(view.dataDir, CORE_CALLS)
    .events(query)
    .catch(() => [])
  return events.flatMap((event) => failureIn(event) ?? []).at(-1)
}

function failureIn({ type, atUnixMs, detail }: NodeEvent): LastFailure | undefined {
  if (type === 'node:failed') return { atUnixMs, message: String(detail['message']) }
  if (type !== 'node:started' || detail['afterCrash'] !== true) return undefined
  return {
    atUnixMs,
    message: 'it ended without stopping: it was killed, it crashed, or the machine lost power',
  }
}

function renderService(cli: Cli, view: ServiceView, lastFailure: LastFailure | undefined): string {
  const now = cli.io.now()
  const { state, sinceUnixMs } = view
  const since = sinceUnixMs === undefined ? '' : ` since ${moment(sinceUnixMs)}`
  const failure = lastFailure && `${lastFailure.message} (${ago(now - lastFailure.atUnixMs)})`
  return renderFields(
    [
      ['service', `${state}${since}`, state === 'running' ? 'green' : 'red'],
      ['restarts', view.restarts === 0 ? undefined : `${view.restarts} after failures`],
      ['failure', failure, state === 'running' ? 'yellow' : 'red'],
      ['data', view.dataDir],
      ['unit', view.unitPath],
      ['log', view.log],
    ],
    cli.display,
  )
}

/** The current user name, or the literal `$USER` for the shell to expand. */
export const currentUserName = ({ env }: Cli['io']): string => env['USER'] ?? '$USER'

/** Advises how to enable lingering, so that the service runs without a login. That needs root, unless polkit allows it. */
export function formatLingerAdvice({ io }: Cli, { startsAtBoot }: ServiceView): string {
  if (startsAtBoot) return ''
  return `${formatErrorSentences(new CodedError('service.not_at_boot', { user: currentUserName(io) }))}\n`
}

const POLL_EVERY_MS = 1000

/** What runs the node: a service, or only a process. */
type Runner = 'service' | 'process'

/**
 * Puts the node in maintenance, waits for the tasks that a restart would end, and then restarts it, unless Ctrl-C came first. Afterwards
 * the node gets tasks again, unless it was in maintenance before.
 */
async function afterDrain(cli: Cli, runner: Runner, restart: () => Promise<void>): Promise<void> {
  const client = cli.clientOf(UPGRADE_CALLS)
  const self = (await client.nodes()).find((node) => node.self)
  if (self === undefined) return restart()
  const order: OrderRequest = {
    node: self.nodeId,
    field: 'maintenance',
    on: true,
    reason: RESTART_ORDER_REASON,
    until: undefined,
    drainMs: undefined,
  }
  // Only an admin can give orders. Another machine goes on taking tasks while it waits.
  let mustLift = !self.orders.maintenance && (await client.order(order).then(Boolean, ignoreRoleRefusal))
  const interrupted = Promise.withResolvers<number>()
  const release = cli.io.onInterrupt((signal) => interrupted.resolve(exitCodeOfSignal(signal)))
  try {
    const next = await Promise.race([untilRestartIsSafe(cli, runner), interrupted.promise])
    if (typeof next === 'number') cli.exitCode = next
    else if (next === 'now') await restart()
    else {
      await deferRestart(cli)
      // The next node lifts the order.
      mustLift = false
    }
  } finally {
    release()
    if (mustLift)
      await client.order({ ...order, on: false, reason: undefined }).catch(() => sayHeld(cli, self.nodeId))
  }
}

function ignoreRoleRefusal(thrown: unknown): false {
  if (isErrorWithCode(thrown, 'role.not_allowed')) return false
  throw thrown
}

const sayHeld = (cli: Cli, node: string): Promise<void> =>
  cli.say(`${node} stays in maintenance until its node starts again.\n`)

async function untilRestartIsSafe(cli: Cli, runner: Runner): Promise<'now' | 'after_own_task'> {
  for (let said = ''; ; await cli.io.pause(POLL_EVERY_MS)) {
    const { waitsFor, disturbsOwnTask } = await findRestartBlocker(cli, runner)
    if (waitsFor === undefined) return disturbsOwnTask ? 'after_own_task' : 'now'
    if (waitsFor !== said)
      await cli.say(`Waiting for ${waitsFor}. \`populi service restart --now\` does not wait.\n`)
    said = waitsFor
  }
}

/** The task in which this command runs is not waited for, because it could never end. */
async function findRestartBlocker(
  cli: Cli,
  runner: Runner,
): Promise<{ waitsFor?: string; disturbsOwnTask?: boolean }> {
  const client = cli.clientOf(UPGRADE_CALLS)
  const own = cli.io.env['POPULI_TASK_ID'] || undefined
  const { endedByRestart, runningHere, version } = await client.status()
  const count = runningHere - (own === undefined ? 0 : 1)
  // Without a service, nothing ends the guardian.
  const endsAll = endedByRestart === undefined && (runner === 'service' || !(await hasGuardian(cli.dataDir)))
  if (endsAll && count > 0)
    return {
      waitsFor: `${count === 1 ? '1 task' : `${count} tasks`}, because this node cannot keep tasks during a restart`,
    }
  // Stopping the node also ends the attached tasks that it has submitted to other machines.
  const attached = (await client.tasks()).filter((task) => task.attached && task.endedUnixMs === undefined)
  const ids = new Set([...(endedByRestart ?? []), ...attached.map(({ taskId }) => taskId)].map(String))
  // After an upgrade, the node may be cut off from the submitter of that task.
  const disturbsOwnTask =
    own !== undefined && (ids.delete(own) || endsAll || runner === 'process' || version !== cli.deps.version)
  if (ids.size === 0) return { disturbsOwnTask }
  return {
    waitsFor: `${ids.size === 1 ? 'task' : 'tasks'} ${[...ids].join(', ')}, which a restart would end`,
  }
}
