import { CodedError, formatFirstFew, type PeerId, present, type UnixMs } from '../../../base/index.ts'
import { findNewWorkBlocker } from '../../../membership/index.ts'
import { buildWarning } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { NO_SECRETS } from '../../../node/index.ts'
import { anywhereFeature } from '../../anywhere/index.ts'
import { areOverlapping, filesFeature, type KeeperFiles } from '../../files/index.ts'
import { findKeeperBlocker } from './choice.ts'
import { KeeperResultDownloader } from './downloads.ts'
import { type HandOverRecord, isAwaitingKeeperReply, isHandOverAbandoned } from './hand-over-record.ts'
import { KeeperHandOverSender } from './hand-over-sender.ts'
import { describeKeeperCandidate, HandOverStarter, withRequestedMembers } from './hand-over-starter.ts'
import { Keeper } from './keeper.ts'
import { KeeperOutputCache } from './output-cache.ts'
import { KeeperTaskCallProxy } from './task-call-proxy.ts'

export {
  type HandOverRecord,
  handOverSchema,
  isAwaitingKeeperReply,
  isHandOverAbandoned,
  markEndedLocally,
} from './hand-over-record.ts'
// For simulations.
export { KeeperHandOverSender } from './hand-over-sender.ts'
export { Keeper } from './keeper.ts'
export { OFFER_TASK_TO_KEEPER } from './messages.ts'

type KeepersService = {
  /** The tasks that were handed over, with the requests that were typed here. */
  listHandOvers(): readonly Pick<
    HandOverRecord,
    'taskId' | 'folder' | 'keeper' | 'request' | 'retryOf' | 'task'
  >[]
}

export function create(host: Host): FeatureParts<Record<never, never>, KeepersService> {
  // The services of other features exist only after `create`.
  let parts: ReturnType<typeof connect> | undefined
  return {
    handlers: {},
    service: { listHandOvers: () => parts?.handOvers.all() ?? [] },
    onWorkStart: () => {
      parts = connect(host)
      parts.keeper.start()
      parts.handOvers.start()
    },
    onWorkStop: () => {
      parts?.keeper.stop()
      parts?.handOvers.stop()
    },
    handOver: async (request) => parts?.newTasks.submit(request),
    handedTasks: () => parts?.handOvers.all().flatMap((entry) => parts?.handOvers.viewOf(entry) ?? []) ?? [],
    problems: () => {
      const entries = parts?.handOvers.all() ?? []
      return [
        ...pendingWarnings(entries),
        ...absentKeeperWarnings(host, entries),
        ...outdatedSecretWarnings(entries),
      ].map(buildWarning)
    },
    onSecretChanged: async (name) => parts?.handOvers.onSecretChanged(name),
    answerForTask: (...asked) => parts?.handedTasks.answer(...asked),
  }
}

function pendingWarnings(entries: readonly HandOverRecord[]): readonly string[] {
  return Array.from(
    Map.groupBy(entries.filter(isAwaitingKeeperReply), ({ keeper }) => keeper.name),
    ([node, [first, ...more]]) => {
      const tasks = more.length === 0 ? `task ${first?.taskId} has` : `${more.length + 1} tasks have`
      const { message, hint } = new CodedError('keeper.pending', { tasks, node })
      return `${message}; ${hint}`
    },
  )
}

/** A machine that reaches no other cannot tell whether a keeper is off. */
function absentKeeperWarnings(
  { node: { membership } }: Host,
  entries: readonly HandOverRecord[],
): readonly string[] {
  if (!membership.members().some(({ self, status }) => !self && status === 'alive')) return []
  const isStalled = ({ state, keeper, task, isCancelPending }: HandOverRecord): boolean =>
    state === 'kept' &&
    !isCancelPending &&
    task.endedUnixMs === undefined &&
    (task.state === 'queued' || task.array !== undefined) &&
    ['dead', 'left'].includes(membership.member(keeper.peer)?.status ?? '')
  return Array.from(
    Map.groupBy(entries.filter(isStalled), ({ keeper }) => keeper.name),
    ([node, all]) => {
      const names = all.map(({ task }) => task.name ?? `task ${task.taskId}`)
      const { message, hint } = new CodedError('keeper.away', { tasks: formatFirstFew(names), node })
      return `${message}; ${hint}`
    },
  )
}

function outdatedSecretWarnings(entries: readonly HandOverRecord[]): readonly string[] {
  const warnings = entries
    .filter(({ task }) => task.endedUnixMs === undefined)
    .flatMap(({ keeper, changedSecrets = [] }) =>
      changedSecrets.map((name) => {
        const { message, hint } = new CodedError('secret.update_pending', { name, node: keeper.name })
        return `${message}; ${hint}`
      }),
    )
  return [...new Set(warnings)]
}

function connect(host: Host) {
  const { node, core, identity, events, audit } = host
  const anywhere = present(host.use(anywhereFeature), 'the feature anywhere')
  const files = present(host.use(filesFeature), 'the feature files').keeperFiles
  const shared = {
    ...host,
    rpc: node.rpc,
    secrets: host.hooks.one('secrets') ?? NO_SECRETS,
    meta: host.stores.meta,
    logger: host.logger.child({ room: 'keepers' }),
  }
  const keeper = new Keeper({
    ...shared,
    self: identity.nodeId,
    submitter: node.submitter,
    files,
    submit: async (request) => {
      const { taskId: subject } = await core.submitHere(request)
      audit.record({ who: `machine ${request.typedOn}`, action: 'task.submit', subject, isFrequent: true })
    },
    blocker: (from) => {
      const order = findNewWorkBlocker({ ...node.orders.adminState(from), maintenance: undefined })
      return order
        ? `${node.rpc.nameOf(from)} is ${order}`
        : findKeeperBlocker(describeKeeperCandidate(host, identity.peerId))
    },
    remembered: (id) => anywhere.history.get(id),
  })
  const handOvers: KeeperHandOverSender = new KeeperHandOverSender({
    ...shared,
    isReachable: (peer) =>
      node.membership.isReachable(peer) && node.membership.member(peer)?.status !== 'dead',
    onMissed: (peer) => host.hooks.one('sleepers')?.want(peer),
    reconsider: (entry) => newTasks.reconsider(entry),
    isGone: (peer) => node.orders.isOut(peer),
    describeOtherProtocol: (peer) => node.otherProtocols.describe(peer),
    own: (id) => node.submitter.get(id),
    submit: (request) => core.submitHere(request),
    onAnswered: ({ taskId, folder }, refusal) => {
      if (newTasks.refusals.has(taskId)) newTasks.refusals.set(taskId, refusal)
      // If this fails, the hourly clean-up deletes the snapshot.
      if (folder && !node.submitter.get(taskId)) files.forgetSnapshot(taskId).catch(() => undefined)
    },
    download: (entry) => downloads.whenFree(entry),
    onFailed: ({ taskId, name }) =>
      events.record({ kind: 'task', type: 'task:failed', detail: { taskId, name } }),
    onReported: (entries) => void outputs.catchUp(entries),
    onForgotten: async (tasks) => {
      await anywhere.history.save(tasks)
      void outputs.remove(tasks.map(({ taskId }) => taskId))
    },
  })
  const outputs = new KeeperOutputCache({
    ...shared,
    ...anywhere,
    handOvers,
    logs: host.stores.outputs.submitter,
  })
  const downloads = new KeeperResultDownloader({ ...host, files, handOvers })
  const newTasks = new HandOverStarter({ host, anywhere, handOvers, downloads })
  // Cancels the tasks that this node keeps for machines that have been expelled.
  const endExpelled = (): void => {
    const gone = new Set(host.registry.everyone().map(({ nodeId }) => nodeId))
    for (const name of host.registry.names()) gone.delete(name)
    for (const submission of node.submitter.unfinished()) {
      const { typedOn } = submission.task.record
      if (typedOn !== undefined && gone.has(typedOn)) submission.cancel()
    }
  }
  host.registry.onGone(() => host.scheduler.after(0, endExpelled))
  endExpelled()
  informFiles(host, files, handOvers, downloads)
  const handedTasks = new KeeperTaskCallProxy({ host, anywhere, handOvers, downloads, outputs })
  return { keeper, handOvers, newTasks, handedTasks }
}

function informFiles(
  host: Host,
  files: KeeperFiles,
  handOvers: KeeperHandOverSender,
  downloads: KeeperResultDownloader,
): void {
  files.offered = () =>
    new Map(
      handOvers
        .all()
        .filter(isAwaitingKeeperReply)
        .map(({ taskId, keeper }): [typeof taskId, PeerId] => [taskId, keeper.peer]),
    )

  files.handed = () => handOvers.all().flatMap(({ taskId, state }) => (state === 'over' ? [] : taskId))
  const isReachable = (peer: PeerId): boolean => describeKeeperCandidate(host, peer).isReachable
  files.findHanded = (id) => {
    const entry = handOvers.get(id)
    return (
      entry && { task: withRequestedMembers(handOvers.viewOf(entry), entry), after: entry.submittedAfter }
    )
  }
  files.handedFrom = (place) =>
    handOvers.all().flatMap((entry) => {
      const { request, folder, isOrphaned } = entry
      const createdUnixMs = entry.atUnixMs as UnixMs
      if (folder === undefined || !areOverlapping(folder.path, place)) return []
      // What the keeper last said about the files of such a task is out of date.
      if (isHandOverAbandoned(entry))
        return {
          ...entry.task,
          createdUnixMs,
          folder: { path: folder.path },
          restartsAlways: undefined,
          unaskedKeeper: entry.keeper.name,
        }
      return {
        ...handOvers.viewOf(entry),
        createdUnixMs,
        isOrphaned,
        checkpoint: request?.folder?.checkpoint,
      }
    })
  files.catchUp = (folder) => downloads.catchUp(folder, isReachable)
}
