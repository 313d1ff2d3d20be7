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
import type { ExecutionSpec } from '../../../exec/index.ts'
import { executionIdOf, type Host, renumberRocmDevices, saveTrustedSubmitters } from '../../../node/index.ts'
import { findDesktopSocket } from '../../../os/index.ts'
import { commandOf, type OfferRecord } from '../../../task/index.ts'
import { GuestCallerDetector } from './callers.ts'
import { findPathWithSecrets } from './machine-view.ts'
import { Sandbox, type SandboxBlocker } from './sandbox.ts'

interface Submitter {
  readonly peer: PeerId
  readonly nodeId: NodeId
  readonly isTrusted: boolean
}

export const guestHomesPath = (dataDir: string): string => join(dataDir, 'guests')

export class GuestSandboxManager {
  readonly callers: GuestCallerDetector
  /** Why the sandbox does not work, as of the last test. Commands are accepted before the first test, since none can start unsandboxed. */
  blocker: SandboxBlocker | undefined
  private readonly host: Host
  private readonly sandbox: Sandbox
  private trusted: readonly PeerId[]
  private trying: Promise<void> | undefined
  private saving: Promise<unknown> = Promise.resolve()

  constructor(host: Host, trusted: readonly PeerId[]) {
    this.host = host
    this.trusted = trusted
    this.sandbox = new Sandbox(host.dataDir, process.env['PATH'] ?? '/usr/bin', process.geteuid?.() === 0)
    this.blocker = this.sandbox.plainBlocker()
    this.callers = new GuestCallerDetector(host.scheduler, () => this.isGuestRunning())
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
    const { registry, stores } = this.host
    const { peer, nodeId } = registry.find(name)
    const role = registry.roleOf(peer) ?? 'none'
    if (role !== 'submitter') throw new CodedError('guest.not_submitter', { node: nodeId, role })
    const saved = this.saving.then(async () => {
      const trusted = [...this.trusted.filter((other) => other !== peer), ...(isTrusted ? [peer] : [])]
      await saveTrustedSubmitters(stores.meta, trusted)
      this.trusted = trusted
    })
    this.saving = saved.catch(() => undefined)
    await saved
  }

  /** Tests the sandbox and updates `blocker`. Never rejects. */
  trySandbox(): Promise<void> {
    this.trying ??= this.sandbox
      .trial()
      .then(
        (blocker) => {
          this.blocker = blocker
        },
        (err: unknown) => this.host.logger.warn({ err }, 'the sandbox for guests could not be tried'),
      )
      .finally(() => {
        this.trying = undefined
      })
    return this.trying
  }

  refusal(submitter: PeerId): Reason | undefined {
    return this.isGuest(submitter) ? this.blocker?.reason : undefined
  }

  /** Rewrites a guest's command to run sandboxed. Other commands are returned unchanged. @throws CodedError `guest.*` */
  confine(record: OfferRecord, spec: ExecutionSpec): ExecutionSpec {
    const guest = this.guestOf(record)
    if (guest === undefined) return spec
    // Check the sandbox again: the submitter may have been trusted when its offer was accepted, and so skipped the check.
    const blocker = this.sandbox.plainBlocker()
    if (blocker !== undefined) throw new CodedError('guest.no_sandbox', { reason: blocker.cause })
    this.callers.guestStarts()
    try {
      return spec.container === undefined
        ? this.inSandbox(guest, this.taskAround(record), spec)
        : inConfinedContainer(this.host.dataDir, spec, spec.container)
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      throw new CodedError('guest.no_sandbox', { reason: describeFileError(cause) }, { cause })
    }
  }

  private inSandbox(guest: PeerId, task: OfferRecord, spec: ExecutionSpec): ExecutionSpec {
    const home = join(guestHomesPath(this.host.dataDir), guest)
    mkdirSync(home, { recursive: true, mode: 0o700 })
    const execution = executionIdOf(task)
    const files = this.host.gpus.deviceFilesOf(execution).map(({ path }) => path)
    const command = files.length === 0 ? spec : { ...spec, env: renumberRocmDevices(spec.env) }
    return { ...spec, ...this.sandbox.around(command, home, this.gpusOf(execution), files) }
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
  private guestOf(record: OfferRecord): PeerId | undefined {
    return [record, this.taskAround(record)]
      .map(({ submitter }) => submitter)
      .find((peer) => this.isGuest(peer))
  }

  /** The enclosing task of a `populi exec` command; otherwise the record itself. */
  private taskAround(record: OfferRecord): OfferRecord {
    const inside = record.work && commandOf(record.work)?.inside
    if (inside === undefined) return record
    return this.running().find((other) => executionIdOf(other) === inside) ?? record
  }

  private isGuestRunning(): boolean {
    return this.running().some(({ submitter }) => this.isGuest(submitter))
  }

  private running(): readonly OfferRecord[] {
    return [...this.host.node.worker.attemptTable.live].map(({ task }) => task.record)
  }
}

/** Refuses the task if the desktop's socket or a secret would be exposed: a container engine can hide neither abstract sockets nor parts of a named path. */
function inConfinedContainer(
  dataDir: string,
  spec: ExecutionSpec,
  container: NonNullable<ExecutionSpec['container']>,
): ExecutionSpec {
  const socket = findDesktopSocket()
  if (socket !== undefined) throw new CodedError('guest.desktop_exposed', { socket })
  const named = (spec.folders ?? []).flatMap(({ path, isNamedPath }) => (isNamedPath ? path : []))
  const path = findPathWithSecrets(dataDir, named)
  if (path !== undefined) throw new CodedError('guest.path_exposed', { path })
  return { ...spec, container: { ...container, isConfined: true } }
}
