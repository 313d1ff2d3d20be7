/** Decides whether a new task stays on this machine, and begins its hand-over. */

import { basename, isAbsolute, relative } from 'node:path'
import {
  CodedError,
  formatSize,
  fromWarnings,
  isEndless,
  LIMITS,
  type Notice,
  notice,
  type PeerId,
  present,
  type Reason,
  readOutsidePaths,
  serverKeyOf,
  type TaskId,
  toWarnings,
} from '../../../base/index.ts'
import { countNumbersInRanges } from '../../../base/values/index.ts'
import { isExpectedToSleep } from '../../../membership/index.ts'
import { CORE_CALLS, type RunRequest, type TaskView } from '../../../node/control/index.ts'
import {
  buildBatchTaskFields,
  buildTaskView,
  buildTaskWork,
  checkWorkSize,
  createNoSuchNodeError,
  type Host,
  hashFolderPath,
  NO_SECRETS,
  newTaskNames,
  sleep,
  storeSecretsAndSubmit,
} from '../../../node/index.ts'
import { isTransientReason } from '../../../placement/index.ts'
import { isDownloadExpected, kindOfTask } from '../../../task/index.ts'
import type { TaskLookupService } from '../../anywhere/index.ts'
import { abridgeTaskView } from '../../anywhere/spec.ts'
import { sharePathsAcrossFolders } from '../../files/index.ts'
import { chooseKeeper, findKeeperBlocker, type KeeperCandidate, type Wishes } from './choice.ts'
import type { KeeperResultDownloader } from './downloads.ts'
import type { HandOverRecord } from './hand-over-record.ts'
import type { KeeperHandOverSender } from './hand-over-sender.ts'

/** How long `submit` waits for the keeper's answer. After that, the hand-over continues in the background. */
const ANSWER_MS_MAX = 3000

/** How long a task waits for its offline keeper once some other machine is reachable. After that, the task stays on this machine. */
const RETURN_MS = 15_000

type Dependency = NonNullable<RunRequest['after']>[number] & {
  readonly peer: PeerId
  readonly task: TaskView
}

const satisfiesDependency = (task: TaskView, anyEnd: Dependency['anyEnd']): boolean =>
  task.state === 'completed' || (anyEnd === true && task.endedUnixMs !== undefined)

interface NewTasksInit {
  readonly host: Host
  readonly anywhere: Pick<TaskLookupService, 'mesh'>
  readonly handOvers: KeeperHandOverSender
  readonly downloads: Pick<KeeperResultDownloader, 'inTurn'>
}

export function describeKeeperCandidate({ node, registry }: Host, peer: PeerId): KeeperCandidate {
  const { record, status, self = false } = node.membership.member(peer) ?? {}
  return {
    peer,
    name: registry.nameOf(peer) as KeeperCandidate['name'],
    record,
    isAdmin: registry.isAdmin(peer),
    isReachable: self || (status === 'alive' && node.membership.isReachable(peer)),
    adminState: node.orders.adminState(peer),
  }
}

/** Until its keeper has reported a task, only the request shows that it is an array or group, whose members make its results. */
export function withRequestedMembers(task: TaskView, { request }: HandOverRecord): TaskView {
  const size = request?.array && countNumbersInRanges(request.array.indices)
  return {
    ...task,
    ...(size && { array: task.array ?? { size, completed: 0, failed: 0, unfinished: 0 } }),
    ...(request?.machines && { members: task.members ?? [] }),
  }
}

export class HandOverStarter {
  private readonly init: NewTasksInit
  /** The tasks for which `submit` is awaiting the keeper's answer. The value is the keeper's refusal, if one has arrived. */
  readonly refusals = new Map<TaskId, CodedError | undefined>()

  /** When tasks began to wait for an offline keeper although another machine was reachable, and when `reconsider` last saw them wait. */
  private waitBeganAt = 0
  private consideredAt = Number.NEGATIVE_INFINITY

  constructor(init: NewTasksInit) {
    this.init = init
  }

  /** Implements the `handOver` hook. Returns the task if it was submitted, else why it gets no keeper, or `undefined` if it needs none. */
  async submit(asked: RunRequest): Promise<TaskView | string | undefined> {
    const { host } = this.init
    if (asked.typedOn !== undefined) return undefined
    const before = await this.dependencies(asked)
    const named = this.namedKeeper(asked)
    const bound = this.keeperOf(before)
    if (named !== undefined && bound !== undefined && named !== bound) {
      const why = `a task in --after belongs to ${host.registry.nameOf(bound)}`
      throw new CodedError('keeper.unfit', { node: host.registry.nameOf(named), why })
    }
    const wanted = named ?? bound
    const keeper = wanted === undefined ? await this.choose(asked) : this.required(wanted, asked)
    // Dependencies that have already ended on another machine are dropped from `after`.
    const peer = typeof keeper === 'object' ? keeper.peer : host.identity.peerId
    const kept = before.filter((one) => one.peer === peer && one.task.source !== 'history')
    const after = kept.map(({ taskId, anyEnd }) => ({ taskId, anyEnd }))
    const request = {
      ...asked,
      after: after.length === 0 ? undefined : after,
      tasksBefore: before.map(({ task }) => task),
      // A task without a folder has no other record of the dropped ones, and a later task of the chain needs them.
      ...(asked.folder === undefined && { submittedAfter: asked.submittedAfter ?? asked.after }),
    }
    if (typeof keeper === 'object') {
      const mayMove =
        named === undefined && kept.every(({ taskId }) => this.init.handOvers.get(taskId)?.isUnsent)
      return this.handOver(request, keeper, mayMove && !keeper.isReachable)
    }
    const why =
      keeper ??
      (named === undefined && bound !== undefined && this.sleeps
        ? 'a task in --after belongs to this machine'
        : undefined)
    if (kept.length === before.length) return why
    return { ...(await host.core.submitHere(request)), noKeeper: why }
  }

  private get sleeps(): boolean {
    const { host } = this.init
    return (
      host.node.rights.role === 'admin' &&
      isExpectedToSleep(describeKeeperCandidate(host, host.identity.peerId).record)
    )
  }

  private namedKeeper({ keeper }: RunRequest): PeerId | undefined {
    const { core, registry, identity } = this.init.host
    if (keeper === undefined) return undefined
    const peer = keeper === 'here' ? identity.peerId : registry.peerOf(core.existing(keeper))
    if (peer === undefined) throw createNoSuchNodeError(keeper, registry.names())
    return peer
  }

  /** Checks a keeper that the task must use. An unreachable one is accepted and waited for. @returns `undefined` for this machine. */
  private required(peer: PeerId, request: RunRequest): KeeperCandidate | undefined {
    const { host } = this.init
    if (peer === host.identity.peerId) return undefined
    const machine = describeKeeperCandidate(host, peer)
    const isProven = this.listAcceptedTasks(machine).length > 0
    const why =
      this.blockerHere(request) ??
      (isProven ? undefined : findKeeperBlocker({ ...machine, isReachable: true }))
    if (why !== undefined) throw new CodedError('keeper.unfit', { node: machine.name, why })
    return machine
  }

  /** After a restart away from home, this node has no record of a keeper. The tasks that it has taken show that it is fit. */
  private listAcceptedTasks({ peer, record }: KeeperCandidate): readonly HandOverRecord[] {
    if (record !== undefined) return []
    return this.init.handOvers
      .all()
      .filter(
        ({ keeper, state, task }) => keeper.peer === peer && (state === 'kept' || task.state === 'completed'),
      )
  }

  /** The keeper of an unfinished task from the same folder, or else the one that was last chosen for a similar task. */
  private recallKeeper(
    machines: readonly KeeperCandidate[],
    { on, related }: Wishes,
  ): KeeperCandidate | undefined {
    const chosen = machines.flatMap((machine) =>
      this.listAcceptedTasks(machine)
        // A machine that has kept a task only because the user named it may be rented, or sleep.
        .filter(
          ({ request }) =>
            on.includes(machine.name) ||
            (request && !request.keeper && !request.on?.toLowerCase().includes(machine.name)),
        )
        .map(({ atUnixMs }) => ({ machine, atUnixMs })),
    )
    const newestFirst = chosen
      .sort((one, other) => other.atUnixMs - one.atUnixMs)
      .map(({ machine }) => machine)
    return newestFirst.find(({ peer }) => related.includes(peer)) ?? newestFirst[0]
  }

  private blockerHere(request: RunRequest): string | undefined {
    const { host, handOvers } = this.init
    const { remoteExecute, leaseGating } = host.config.remote
    if (host.node.rights.role !== 'admin') return 'only admins hand tasks over'
    if (!remoteExecute || !leaseGating) return 'remote work is switched off on this machine'
    if (
      request.array !== undefined &&
      Buffer.byteLength(JSON.stringify({ ...request, asTyped: undefined })) > LIMITS.handedRequestBytesMax
    )
      return `the list of the array has more than ${formatSize(LIMITS.handedRequestBytesMax)}`
    const open = handOvers.all().filter(({ state }) => state !== 'over').length
    return open < LIMITS.handedOverMax ? undefined : `this machine has ${open} unfinished tasks at keepers`
  }

  private async dependencies({ after = [] }: RunRequest): Promise<readonly Dependency[]> {
    const { host, anywhere, handOvers } = this.init
    const find = async ({ taskId, anyEnd }: Omit<Dependency, 'peer' | 'task'>): Promise<Dependency> => {
      const entry = handOvers.get(taskId)
      if (entry !== undefined && entry.state !== 'over')
        return {
          taskId,
          anyEnd,
          peer: entry.keeper.peer,
          task: withRequestedMembers(handOvers.viewOf(entry), entry),
        }
      const { holder } = await anywhere.mesh.locate(taskId)
      if (holder === undefined) throw new CodedError('task.unknown', { taskId })
      const { task } = holder
      if (task.source === 'history' && !satisfiesDependency(task, anyEnd))
        throw new CodedError('task.only_history', { taskId })
      return {
        taskId,
        anyEnd,
        task,
        peer: (task.submitter && host.registry.peerOf(task.submitter)) ?? holder.peer,
      }
    }
    const found: Dependency[] = []
    for (const one of after) found.push(await find(one))
    return found
  }

  /** The machine that keeps the unfinished tasks in `--after`. */
  private keeperOf(before: readonly Dependency[]): PeerId | undefined {
    const { host, handOvers } = this.init
    const isDone = ({ task, anyEnd, taskId }: Dependency): boolean => {
      const own = host.node.submitter.get(taskId)?.task.record
      const isArriving = own ? isDownloadExpected(own) : (handOvers.get(taskId)?.state ?? 'over') !== 'over'
      return satisfiesDependency(task, anyEnd) && !isArriving
    }
    const peers = [...new Set(before.filter((one) => !isDone(one)).map(({ peer }) => peer))]
    if (peers.length > 1)
      throw new CodedError('keeper.several', {
        nodes: peers.map((peer) => host.registry.nameOf(peer)).join(', '),
      })
    return peers[0]
  }

  /** @returns the keeper, or the reason why none is available, or `undefined` if the task needs no keeper. */
  private async choose(request: RunRequest): Promise<KeeperCandidate | string | undefined> {
    const { host, handOvers } = this.init
    const { node, identity, config, registry, core } = host
    const { folder, demand: { session } = {} } = request
    const on =
      request.on
        ?.split(/[\s,]+/)
        .filter(Boolean)
        .map((name) => core.existing(name)) ?? []
    const isForOthers = on.every((name) => name !== identity.nodeId && registry.peerOf(name) !== undefined)
    // `--fallback local` prevents a hand-over, because "local" would then mean the keeper instead of this machine.
    if (!this.sleeps || !isForOthers || request.fallback === 'local' || request.inside !== undefined)
      return undefined
    if (config.hasPrivateTasks) return 'the tasks of this machine are private'
    const blocker = this.blockerHere(request)
    if (blocker !== undefined) return blocker
    // A later `populi run --queue` has to find the tasks of its session here.
    if (session !== undefined) return 'a session stays on its machine without --keeper'
    const { fits, startsHere, isAlone } = await this.previewPlacement(request)
    if (!fits) return undefined
    const isRelated = (entry: HandOverRecord): boolean =>
      entry.state !== 'over' && folder !== undefined && entry.folder?.path === folder.path
    const related = handOvers
      .all()
      .filter(isRelated)
      .map(({ keeper }) => keeper.peer)
    const others = node.membership
      .members()
      .filter(({ self, peer }) => !self && !node.orders.adminState(peer).isRetired)
    const machines = others.map(({ peer }) => describeKeeperCandidate(host, peer))
    // A server with `--restart always` never ends, so it neither joins a queue nor draws other tasks to its keeper.
    const queues = (isEndless(request.demand?.resources) ? [] : handOvers.all())
      .filter(({ task }) => task.endedUnixMs === undefined && !task.restartsAlways)
      .map(({ keeper }) => keeper.peer)
    const wishes = { on, related, queues, hasSecrets: request.secrets !== undefined }
    // All other machines are offline and the task cannot start here. Pick an offline keeper anyway, to take over the task when it returns.
    if (!isAlone || startsHere || request.demand?.noWait) return chooseKeeper(machines, wishes)
    const later = chooseKeeper(
      machines.map((one) => ({ ...one, isReachable: true })),
      wishes,
    )
    if (typeof later === 'object') return describeKeeperCandidate(host, later.peer)
    return this.recallKeeper(machines, wishes) ?? chooseKeeper(machines, wishes)
  }

  /** Re-evaluates the keeper of an unsent task (see `HandOversInit.reconsider`). A task with `--after` follows its dependency's keeper. */
  async reconsider({
    request,
    keeper,
    folder,
  }: HandOverRecord): Promise<HandOverRecord['keeper'] | CodedError | undefined> {
    const { host, handOvers } = this.init
    const first = request?.after?.[0]?.taskId
    const before = first && handOvers.get(first)
    if (before !== undefined && before.state !== 'over') return before.isUnsent ? undefined : before.keeper
    // Any other machine would run the task without the results that this keeper has for its folder.
    const hasResults = (one: HandOverRecord): boolean =>
      one.state !== 'over' &&
      !one.isUnsent &&
      one.keeper.peer === keeper.peer &&
      one.folder?.path === folder?.path
    if (folder !== undefined && handOvers.all().some(hasResults)) return undefined
    const next = first === undefined && request ? await this.choose(request) : undefined
    if (typeof next === 'object' && !next.isReachable) return undefined
    if (typeof next === 'object') return { peer: next.peer, name: next.name }
    // Wait a while, because machines that come back together are discovered one at a time.
    const now = host.scheduler.now()
    if (now - this.consideredAt > RETURN_MS) this.waitBeganAt = now
    this.consideredAt = now
    return this.consideredAt - this.waitBeganAt < RETURN_MS
      ? undefined
      : new CodedError('keeper.unfit', { node: keeper.name, why: 'it is out of reach' })
  }

  /** Dry-runs placement. `fits` means that other machines can run the task now or later, unless it is a single task that would start here at once. */
  private async previewPlacement(
    request: RunRequest,
  ): Promise<{ fits: boolean; startsHere: boolean; isAlone: boolean }> {
    const { control, identity } = this.init.host
    const plan = await control.as('node', CORE_CALLS).plan({ ...request, folder: undefined })
    const isSingle = request.array === undefined && request.after === undefined
    const startsHere = plan.node === identity.nodeId
    const isAlone = this.init.host.node.membership
      .members()
      .every(({ self, peer }) => self || !describeKeeperCandidate(this.init.host, peer).isReachable)
    const others = plan.nodes.filter(
      ({ node, eligible, reasons }) =>
        node !== identity.nodeId &&
        (eligible || reasons.every((reason) => isTransientReason(reason as Reason))),
    )
    return {
      fits: !(isSingle && startsHere) && others.length >= (request.machines ?? 1),
      startsHere,
      isAlone,
    }
  }

  private async handOver(asked: RunRequest, keeper: KeeperCandidate, isUnsent: boolean): Promise<TaskView> {
    const { host, handOvers, downloads } = this.init
    const { secretValues: _, ...request } = { ...asked, keeper: asked.keeper && keeper.name }
    const names = newTaskNames()
    const { taskId } = names
    checkWorkSize(buildTaskWork(host.core.accepted(request)))
    buildBatchTaskFields(request)
    const begin = (): ReturnType<HandOverStarter['storeHandOver']> =>
      this.storeHandOver({ ...request, names }, keeper, isUnsent)
    const sent = await storeSecretsAndSubmit(host.hooks.one('secrets') ?? NO_SECRETS, taskId, asked, () =>
      request.folder === undefined ? begin() : downloads.inTurn(request.folder.path, begin),
    )
    this.refusals.set(taskId, undefined)
    const syncing = handOvers.untilAnswered(
      { taskId, keeper },
      () => !describeKeeperCandidate(host, keeper.peer).isReachable,
    )
    void host.awake.during(syncing)
    await Promise.race([syncing, sleep(host.scheduler, ANSWER_MS_MAX)])
    const refusal = this.refusals.get(taskId)
    this.refusals.delete(taskId)
    const [own, entry] = [host.node.submitter.get(taskId), handOvers.get(taskId)]
    if (refusal !== undefined && own === undefined) throw refusal
    const view: TaskView = own
      ? { ...buildTaskView(own.task.record), needsThisNode: 'waits_here', noKeeper: refusal?.message }
      : handOvers.viewOf(present(entry, 'the record of a hand-over'))
    return { ...view, argv: request.argv, folder: view.folder && { ...view.folder, sent } }
  }

  /** Warnings about what the task will not see. */
  private listFolderNotices(keeper: KeeperCandidate, { folder, after, demand }: RunRequest): Notice[] {
    const { host, handOvers } = this.init
    const { peer, name } = keeper
    const unfinished = handOvers.all().filter(({ state }) => state !== 'over')
    const open = unfinished.filter((one) => folder && one.folder?.path === folder.path)
    const elsewhere = [
      ...host.node.submitter
        .unfinished()
        .map(({ task }) => task.record)
        .filter((one) => !one.partOf && one.folder?.path === folder?.path),
      ...open.filter((one) => one.keeper.peer !== peer),
    ].at(0)?.taskId
    const ownPaths = folder ? [folder.path, ...readOutsidePaths(demand?.resources).paths] : []
    const nested = unfinished.find((one) => {
      const isAwaited = after?.some(({ taskId }) => taskId === one.taskId)
      const outside = (isAwaited && one.task.folder?.outside) || []
      return one.folder && sharePathsAcrossFolders([one.folder.path, ...outside], ownPaths)
    })
    const lacks = (task: string | undefined, advice: string): Notice[] =>
      notice('files.results_missing', {
        reader: 'this task',
        files: task && `the results of task ${task}`,
        advice,
      })
    const cause = folder?.followsEdits
      ? `${name} keeps it; with \`--keeper here\` it follows every edit`
      : undefined
    return [
      ...lacks(
        after && nested?.taskId,
        `${name} keeps ${nested?.folder?.path} apart, and a populi.project.toml above both gives them the same folder`,
      ),
      ...lacks(elsewhere, `${name} does not keep that task, and \`--after ${elsewhere}\` waits for it`),
      ...notice('files.follows_edits', {
        version: 'your edits only with your next submission from this folder',
        cause,
      }),
    ]
  }

  /** Takes the folder snapshot and saves the hand-over record. */
  private async storeHandOver(
    {
      names,
      tasksBefore,
      folderSeen,
      retryOf,
      submittedAfter,
      asTyped,
      sameCodeAs,
      ...request
    }: RunRequest & { readonly names: NonNullable<RunRequest['names']> },
    keeper: KeeperCandidate,
    isUnsent: boolean,
  ): Promise<NonNullable<TaskView['folder']>['sent']> {
    const { host, handOvers } = this.init
    const { folder, on } = request
    const { peer, name } = keeper
    const { taskId } = names
    const scan = {
      ...request,
      names,
      tasksBefore,
      folderSeen,
      retryOf,
      asTyped,
      sameCodeAs,
      // An unsent task may still go to another keeper.
      keeper: isUnsent ? undefined : name,
      on: undefined,
      attached: false,
    }
    const { sent, request: scanned } = (await host.hooks.one('folders')?.scan(scan)) ?? {}
    const { after } = scanned?.folderSeen ?? {}
    const notices = this.listFolderNotices(keeper, request)
    // Include large earlier results that the scan left out if the keeper or the `--on` machine produced them, and so already has them.
    const isNeeded = ({ madeOn = [] }: { madeOn?: readonly string[] | undefined }): boolean =>
      madeOn.includes(name) || (on !== undefined && madeOn.includes(host.core.existing(on)))
    const inside = (path: string): string =>
      folder && isAbsolute(path) ? relative(folder.path, path) || '.' : path
    const also = [...(folder?.also ?? []), ...(folder?.alsoIfThere ?? [])].map(inside)
    const offer = {
      ...names,
      retryOf,
      request: {
        ...request,
        ...((request.secrets ?? request.exported ?? folder) && {
          demand: { ...request.demand, trustedWorkers: host.hooks.one('trustedWorkers')?.() ?? [] },
        }),
        folder: folder && {
          ...folder,
          path: basename(folder.path) || 'root',
          origin: folder.path,
          also: [],
          alsoIfThere: also,
        },
      },
      files: folder && {
        workspace: hashFolderPath(folder.path),
        wanted: sent?.leftOut.filter(isNeeded).map(({ path }) => path) ?? [],
      },
    }
    const now = host.clock.wall()
    const { resources } = request.demand ?? {}
    const task = abridgeTaskView({
      taskId,
      argv: request.argv,
      name: request.name,
      kind: kindOfTask({ work: buildTaskWork(request), resources }),
      ...(isEndless(resources) && { restartsAlways: true, server: serverKeyOf(resources) }),
      attached: false,
      state: 'queued',
      source: 'note',
      typedOn: host.identity.nodeId,
      createdUnixMs: now,
      folder: folder && { path: folder.path, after },
      node: undefined,
      leaseId: undefined,
      reason: undefined,
      endedUnixMs: undefined,
      exitCode: undefined,
      signal: undefined,
      error: undefined,
    })
    const entry = {
      taskId,
      atUnixMs: now,
      keeper: { peer, name },
      state: 'offered',
      offer,
      request,
      task,
    } as const
    await handOvers.add({
      ...entry,
      ...(isUnsent && { isUnsent }),
      retryOf,
      submittedAfter: submittedAfter ?? request.after,
      folder: folder && { path: folder.path },
    })
    return (
      sent && {
        ...sent,
        ...toWarnings([...notices, ...fromWarnings(sent)]),
        leftOut: sent.leftOut.filter((one) => !isNeeded(one)),
      }
    )
  }
}
