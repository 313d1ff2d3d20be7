/** Describes the earlier tasks that this node keeps itself, for the warnings of a new task. */

import type { PeerId, UnixMs } from '../../../base/index.ts'
import { buildTaskView, type Host, type Transport } from '../../../node/index.ts'
import {
  hasEndlessAttempts,
  hasLateResults,
  hasTerminal,
  type TaskRecord,
  uploadedFolderOf,
} from '../../../task/index.ts'
import { areOverlapping } from '../core/index.ts'
import type { OpenTask } from './earlier-task-warnings.ts'
import type { EarlierServer } from './server-data.ts'

/** After a sleep or a new connection, a worker has reported the ends of its tasks within this time. */
const REPORTED_MS = 10_000

export class OwnTasks {
  private readonly host: Host
  private readonly transport: Pick<Transport, 'self' | 'isConnected'>
  private readonly connectedAt = new Map<PeerId, UnixMs>()

  constructor(host: Host, transport: Pick<Transport, 'self' | 'isConnected'>) {
    this.host = host
    this.transport = transport
    host.network.onPeer(({ type, peer }) => {
      if (type === 'connected') this.connectedAt.set(peer, host.clock.wall())
      else this.connectedAt.delete(peer)
    })
  }

  /** Lists the tasks of the folder at `place`, and of those above or below it. */
  listOpen(place: string): OpenTask[] {
    return this.host.node.submitter.all().flatMap(({ task: { record }, isEnded, resultDownload }) => {
      const { taskId, partOf, folder, array, work, createdUnixMs } = record
      if (folder === undefined || !areOverlapping(folder.path, place)) return []
      const { path } = folder
      if (partOf !== undefined)
        return !isEnded && this.isOutOfReach(record) ? { taskId: partOf, path, isOutOfReach: true } : []
      const arrivesLate = folder.isLate === true || (resultDownload.isExpected && hasLateResults(record))
      const checkpoint = uploadedFolderOf(work)?.checkpoint
      const cancelled = record.state === 'cancelled' ? { checkpoint, folder } : undefined
      const isServer = hasEndlessAttempts(record)
      if (isEnded && !resultDownload.isExpected && !folder.unfetched?.expected)
        return { taskId, path, createdUnixMs, isServer, arrivesLate, cancelled }
      return {
        taskId,
        path,
        createdUnixMs,
        isServer,
        arrivesLate,
        isArriving: isEnded,
        ...(!isEnded && (isServer || hasTerminal(work)) && { running: isServer ? 'server' : 'shell' }),
        isUnfinishedArray: array !== undefined && !isEnded,
        checkpoint,
        isOutOfReach: this.isOutOfReach(record),
      }
    })
  }

  listServers(): EarlierServer[] {
    return this.host.node.submitter
      .records()
      .filter((one) => hasEndlessAttempts(one) && one.folder && !uploadedFolderOf(one.work)?.owner)
      .map((one) => ({ task: buildTaskView(one), downloaded: one.folder?.home?.names ?? [] }))
  }

  private isOutOfReach({ attempt, createdUnixMs }: TaskRecord): boolean {
    const { clock, node } = this.host
    if (attempt?.started !== true || attempt.peer === this.transport.self) return false
    if (!this.transport.isConnected(attempt.peer)) return true
    const now = clock.wall()
    const backAt = Math.max(this.connectedAt.get(attempt.peer) ?? 0, now - node.absences.awakeMs())
    return backAt > createdUnixMs && now - backAt < REPORTED_MS
  }
}
