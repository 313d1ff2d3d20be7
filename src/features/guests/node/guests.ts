/** Tracks which submitters are untrusted guests and whether the sandbox works, and wraps their commands in the sandbox. */

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  CodedError,
  describeFileError,
  type ExecutionId,
  type NodeId,
  type PeerId,
  type Reason,
} from '../../../base/index.ts'
import { type ExecutionSpec, executionOfProcess } from '../../../exec/index.ts'
import {
  executionIdOf,
  type GuestShare,
  type Host,
  renumberRocmDevices,
  saveGuestShares,
  saveTrustedSubmitters,
  type TaskLoopback,
} from '../../../node/index.ts'
import {
  findDesktopSocket,
  isInOtherNamespace,
  listLoopbackListeners,
  listProcesses,
  readPidInContainer,
  SerialQueue,
} from '../../../os/index.ts'
import { commandOf, isGroupRankWork, type WorkerTask } from '../../../task/index.ts'
import { GuestCallerDetector } from './callers.ts'
import { findPathWithSecrets } from './machine-view.ts'
import { connectInNetworkOf, type NetworkPrograms } from './network.ts'
import { mayContainPrivatePaths } from './private-paths.ts'
import { Sandbox, type SandboxBlocker, type SandboxRestrictions } from './sandbox.ts'
import { createNotSharedError, listSharedPaths } from './shares.ts'

interface Submitter {
  readonly peer: PeerId
  readonly nodeId: NodeId
  readonly isTrusted: boolean
}

export const guestHomesPath = (dataDir: string): string => join(dataDir, 'guests')

export class GuestSandboxManager {
  readonly callers: GuestCallerDetector
  /** Why the sandbox does not work, as of the last test. Commands are accepted before the first test, since none can start unsandboxed. */
  private blockers: Readonly<Record<'hostNetwork' | 'ownNetwork', SandboxBlocker | undefined>>
  private shares: readonly GuestShare[]
  /** Executions that started in a network of their own, and so cannot reach the node's ports. */
  private isolated: readonly ExecutionId[] = []
  /** Each guest's forwarded connections are opened one at a time, because each starts a process. */
  private readonly connecting = new Map<PeerId, Promise<unknown>>()
  private readonly host: Host
  private readonly sandbox: Sandbox
  private trusted: readonly PeerId[]
  private trying: Promise<void> | undefined
  private readonly saves = new SerialQueue()

  constructor(host: Host, trusted: readonly PeerId[], shares: readonly GuestShare[]) {
    this.shares = shares
    this.host = host
    this.trusted = trusted
    this.sandbox = new Sandbox(host.dataDir, process.env['PATH'] ?? '/usr/bin', process.geteuid?.() === 0)
    const blocker = this.sandbox.plainBlocker()
    this.blockers = { hostNetwork: blocker, ownNetwork: blocker }
    this.callers = new GuestCallerDetector(
      host.scheduler,
      () => this.isGuestInHostNetwork(),
      (pid) => this.isInTrustedContainer(pid),
    )
  }

  submitters(): readonly Submitter[] {
    const { registry } = this.host
    return registry
      .list()
      .filter(({ peer }) => registry.roleOf(peer) === 'submitter')
      .map(({ peer }) => ({ peer, nodeId: registry.nameOf(peer), isTrusted: this.trusted.includes(peer) }))
  }

  /** @throws CodedError `task.no_such_node`, `guest.not_submitter`, `store.write_failed` */
  async setTrusted(name: string, isTrusted: boolean): Promise<void> {
    await this.change(name, async (peer) => {
      const trusted = [...this.trusted.filter((other) => other !== peer), ...(isTrusted ? [peer] : [])]
      await saveTrustedSubmitters(this.host.stores.meta, trusted)
      this.trusted = trusted
    })
  }

  /** @throws CodedError `path.missing`, and those of `setTrusted` */
  async setShare(name: string, share: Omit<GuestShare, 'peer'>): Promise<void> {
    const { config, stores } = this.host
    const missing = share.paths.find((path) => !Object.hasOwn(config.paths, path))
    if (missing !== undefined) throw new CodedError('path.missing', { node: 'this machine', name: missing })
    await this.change(name, async (peer) => {
      const shares = [...this.shares.filter((other) => other.peer !== peer), { ...share, peer }]
      await saveGuestShares(stores.meta, shares)
      this.shares = shares
    })
  }

  shareOf(peer: PeerId): GuestShare {
    return (
      this.shares.find((share) => share.peer === peer) ?? {
        peer,
        paths: [],
        privateFiles: false,
        hostNetwork: false,
      }
    )
  }

  /** Why every guest uses the machine's network. */
  get networkBlocker(): Omit<SandboxBlocker, 'reason'> | undefined {
    const found = this.sandbox.findNetworkPrograms()
    return 'cause' in found ? found : undefined
  }

  /** Why the commands of a submitter are refused. Without an argument, those of a new guest. */
  blockerOf(peer?: PeerId): SandboxBlocker | undefined {
    if (peer !== undefined && !this.isGuest(peer)) return undefined
    return this.blockers[peer !== undefined && this.shareOf(peer).hostNetwork ? 'hostNetwork' : 'ownNetwork']
  }

  private get networkPrograms(): NetworkPrograms | undefined {
    const found = this.sandbox.findNetworkPrograms()
    return 'cause' in found ? undefined : found
  }

  private async change(name: string, save: (submitter: PeerId) => Promise<void>): Promise<void> {
    const { registry } = this.host
    const { peer, nodeId } = registry.find(name)
    const role = registry.roleOf(peer) ?? 'none'
    if (role !== 'submitter') throw new CodedError('guest.not_submitter', { node: nodeId, role })
    await this.saves.run(() => save(peer))
  }

  /** Tests the sandbox and updates `blockers`. Never rejects. */
  trySandbox(): Promise<void> {
    this.trying ??= this.sandbox
      .trial()
      .then(async (hostNetwork) => {
        const programs = this.networkPrograms
        this.blockers = {
          hostNetwork,
          ownNetwork: programs === undefined ? hostNetwork : await this.sandbox.trial(programs),
        }
      })
      .catch((err: unknown) => this.host.logger.warn({ err }, 'the sandbox for guests could not be tried'))
      .finally(() => {
        this.trying = undefined
      })
    return this.trying
  }

  refusal(submitter: PeerId): Reason | undefined {
    return this.blockerOf(submitter)?.reason
  }

  /** See `GuestSandboxPolicy.findLoopback`. */
  async findLoopback(user: PeerId, port: number, taskId?: string): Promise<TaskLoopback | undefined> {
    const programs = this.networkPrograms
    if (programs === undefined) return undefined
    const mayEnterAny = taskId !== undefined && this.host.registry.isAdmin(user)
    const tasks = this.running().filter(
      ({ submitter, taskId: id }) =>
        this.isGuest(submitter) &&
        (submitter === user || mayEnterAny) &&
        (taskId === undefined || String(id) === taskId),
    )
    const networks = tasks.flatMap((task) => this.findNetworkProcess(task) ?? [])
    for (const pid of networks) {
      if (!(await listLoopbackListeners(pid))?.has(port)) continue
      // Docker's daemon makes networks that only root can enter.
      if (!isInOtherNamespace(pid, 'user'))
        throw createNotSharedError(
          this.host,
          this.shareOf(tasks[0]?.submitter ?? user),
          'its network, which a forward into a Docker container needs,',
          '--host-network',
        )
      const connect: TaskLoopback['connect'] = () => {
        const socket = Promise.resolve(this.connecting.get(user))
          .then(() => connectInNetworkOf(programs.nsenter, pid, port))
          .catch(() => undefined)
        this.connecting.set(user, socket)
        return socket
      }
      return { listens: true, connect }
    }
    const isRestricted = this.isGuest(user) && !this.shareOf(user).hostNetwork
    return isRestricted || (taskId !== undefined && networks.length > 0)
      ? { listens: false, connect: async () => undefined }
      : undefined
  }

  /** Finds a process in the task's own network. The marker variables count only outside the sandbox, where a guest cannot forge them. */
  private findNetworkProcess(task: WorkerTask): number | undefined {
    const execution = executionIdOf(task)
    const isOfTask = (pid: number): boolean =>
      task.resources?.image === undefined
        ? executionOfProcess(pid) === execution && readPidInContainer(pid) === undefined
        : this.host.containers.isProcessInContainerOf(execution, pid)
    return listProcesses().find(({ pid }) => isInOtherNamespace(pid, 'net') && isOfTask(pid))?.pid
  }

  /** Rewrites a guest's command to run sandboxed. Other commands are returned unchanged. @throws CodedError `guest.*` */
  confine(record: WorkerTask, spec: ExecutionSpec): ExecutionSpec {
    const guest = this.guestOf(record)
    if (guest === undefined) return spec
    // Check the sandbox again: the submitter may have been trusted when its offer was accepted, and so skipped the check.
    const blocker = this.sandbox.plainBlocker()
    if (blocker !== undefined) throw new CodedError('guest.no_sandbox', { reason: blocker.cause })
    const share = this.shareOf(guest)
    const task = this.taskAround(record)
    const programs = share.hostNetwork ? undefined : this.networkPrograms
    if (programs !== undefined && record.work !== undefined && isGroupRankWork(record.work))
      throw createNotSharedError(
        this.host,
        share,
        'its network, which a task on several machines needs,',
        '--host-network',
      )
    const live = new Set(this.running().map((one) => executionIdOf(one)))
    this.isolated = this.isolated.filter((one) => live.has(one) && one !== spec.executionId)
    if (programs === undefined) this.callers.guestStarts()
    else this.isolated = [...this.isolated, spec.executionId]
    try {
      this.assertPathsShared(share, spec)
      if (spec.container !== undefined)
        return inConfinedContainer(this.host.dataDir, spec, {
          ...spec.container,
          hasOwnNetwork: programs !== undefined,
        })
      const network = programs && {
        ...programs,
        pid: task === record ? undefined : this.findNetworkProcess(task),
      }
      return this.inSandbox(guest, task, spec, { network, hidesPrivateFiles: !share.privateFiles })
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      throw new CodedError('guest.no_sandbox', { reason: describeFileError(cause) }, { cause })
    }
  }

  private assertPathsShared(share: GuestShare, { folders = [], container }: ExecutionSpec): void {
    const { paths } = this.host.config
    for (const { path } of folders.filter(({ isNamedPath }) => isNamedPath)) {
      const name = Object.keys(paths).find((one) => paths[one] === path) ?? path
      if (!listSharedPaths(share, paths).some((one) => one.path === path))
        throw createNotSharedError(this.host, share, `the path ${name}`, `--path ${name}`)
      if (container !== undefined && !share.privateFiles && mayContainPrivatePaths(path))
        throw createNotSharedError(
          this.host,
          share,
          `the private files that ${name} may contain, which only a task without \`--image\` can hide,`,
          '--private-files',
        )
    }
  }

  private inSandbox(
    guest: PeerId,
    task: WorkerTask,
    spec: ExecutionSpec,
    restrictions: SandboxRestrictions,
  ): ExecutionSpec {
    const home = join(guestHomesPath(this.host.dataDir), guest)
    mkdirSync(home, { recursive: true, mode: 0o700 })
    const execution = executionIdOf(task)
    const files = this.host.gpus.deviceFilesOf(execution).map(({ path }) => path)
    const command = files.length === 0 ? spec : { ...spec, env: renumberRocmDevices(spec.env) }
    return { ...spec, ...this.sandbox.around(command, home, this.gpusOf(execution), files, restrictions) }
  }

  private gpusOf(execution: ExecutionId): readonly string[] {
    const listed = this.host.gpus.environmentOf(execution)['CUDA_VISIBLE_DEVICES'] ?? ''
    return listed.split(',').filter((uuid) => uuid !== '')
  }

  private isGuest(peer: PeerId): boolean {
    const { registry, identity } = this.host
    return peer !== identity.peerId && !registry.isAdmin(peer) && !this.trusted.includes(peer)
  }

  /** An admin's `populi exec` in the task of a guest is confined too, because it gets the guest's variables and folder. */
  private guestOf(record: WorkerTask): PeerId | undefined {
    return [record, this.taskAround(record)]
      .map(({ submitter }) => submitter)
      .find((peer) => this.isGuest(peer))
  }

  /** The enclosing task of a `populi exec` command; otherwise the record itself. */
  private taskAround(record: WorkerTask): WorkerTask {
    const inside = record.work && commandOf(record.work)?.inside
    if (inside === undefined) return record
    return this.running().find((other) => executionIdOf(other) === inside) ?? record
  }

  private isGuestInHostNetwork(): boolean {
    return this.running().some(
      (task) => this.isGuest(task.submitter) && !this.isolated.includes(executionIdOf(task)),
    )
  }

  private isInTrustedContainer(pid: number): boolean {
    return this.running().some(
      (task) =>
        !this.isGuest(task.submitter) &&
        this.host.containers.isProcessInContainerOf(executionIdOf(task), pid),
    )
  }

  private running(): readonly WorkerTask[] {
    const { attemptTable, preparations } = this.host.node.worker
    // A preparation can run a setup.
    return [...Array.from(attemptTable.live, ({ task }) => task.record), ...preparations.underWay]
  }
}

/** Refuses the task if the desktop's socket or a secret would be exposed: a container engine can hide neither abstract sockets nor parts of a named path. */
function inConfinedContainer(
  dataDir: string,
  spec: ExecutionSpec,
  container: NonNullable<ExecutionSpec['container']>,
): ExecutionSpec {
  const socket = container.hasOwnNetwork ? undefined : findDesktopSocket()
  if (socket !== undefined) throw new CodedError('guest.desktop_exposed', { socket })
  const named = (spec.folders ?? []).flatMap(({ path, isNamedPath }) => (isNamedPath ? path : []))
  const path = findPathWithSecrets(dataDir, named)
  if (path !== undefined) throw new CodedError('guest.path_exposed', { path })
  return { ...spec, container: { ...container, isConfined: true } }
}
