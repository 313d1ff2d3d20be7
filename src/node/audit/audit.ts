/**
 * The audit log says who changed what, when, and with which outcome. Its entries are events of the kind `control`.
 */

import { type NodeId, toCodedError } from '../../base/index.ts'
import type { AuditedChange } from '../control/control.ts'
import { auditActionForOrder } from '../control/core-calls.ts'
import type { NodeEvent } from '../control/views/event-view.ts'
import type { EventLog } from '../events/event-log.ts'

type ChangeCounts = ReadonlyMap<string, Readonly<Record<'done' | 'failed', number>>>

export class AuditRecorder {
  private readonly events: Pick<EventLog, 'record'>
  private readonly self: NodeId
  private readonly counted = new Map<string, { done: number; failed: number }>()

  constructor(events: Pick<EventLog, 'record' | 'listen'>, self: NodeId) {
    this.events = events
    this.self = self
    events.listen((event) => this.recordOtherMachine(event))
  }

  /** Successful and failed changes per action, since the node started. */
  get counts(): ChangeCounts {
    return this.counted
  }

  /** @param failure the code of the error, if the change was refused or has failed. */
  record({ who, action, subject, isFrequent = false }: AuditedChange, failure?: string): void {
    const outcome = failure === undefined ? 'done' : 'failed'
    const counts = this.counted.get(action) ?? { done: 0, failed: 0 }
    counts[outcome] += 1
    this.counted.set(action, counts)
    const about = { node: this.self, reason: failure, detail: { who, action, subject }, isFrequent }
    this.events.record({ kind: 'control', type: `control:${outcome}`, ...about })
  }

  /** Runs `make`, and writes its success or failure to the audit log. Its result or error is passed through unchanged. */
  attempt<Result>(change: AuditedChange, make: () => Result): Result {
    const failed = (thrown: unknown): void => this.record(change, toCodedError(thrown).code)
    try {
      const result = make()
      if (result instanceof Promise) result.then(() => this.record(change), failed)
      else this.record(change)
      return result
    } catch (thrown) {
      failed(thrown)
      throw thrown
    }
  }

  /** Derives audit entries from the events for orders that other machines gave or clients ended, and for file copies. */
  private recordOtherMachine({ type, node, reason = '', detail }: NodeEvent): void {
    if (type === 'admin:order_accepted' && detail['by'] !== this.self) {
      const action = auditActionForOrder(reason, detail['on'] === true)
      this.record({ who: `machine ${detail['by']}`, action, subject: node ?? '' })
    } else if (type === 'admin:order_ended')
      this.record({ who: `client ${node}`, action: `node.${reason}_ended`, subject: node ?? '' })
    else if (type === 'link:files_written' && node !== this.self)
      this.record({ who: `machine ${node}`, action: 'files.copy', subject: `to ${detail['path']}` })
  }
}
