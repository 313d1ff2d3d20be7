/** Forwards each rank's output to its group task, in whole lines prefixed with the machine's name. */
import { LIMITS, pickLauncherFields, type TaskId } from '../../base/index.ts'
import { readGroupRankInfo, type TaskRecord } from '../../task/index.ts'
import type { Submission } from './submission.ts'
import type { RunEventListener } from './task-reader.ts'

/** @returns `undefined` for a task that is not part of a group. */
export function createRankOutputReader(
  { work, on }: TaskRecord,
  find: (id: TaskId) => Submission | undefined,
): RunEventListener | undefined {
  const membership = readGroupRankInfo(work)
  if (membership === undefined) return undefined
  const lines = { stdout: new LinePrefixer(`[${on}] `), stderr: new LinePrefixer(`[${on}] `) }
  return async (event) => {
    const group = find(membership.taskId)
    if (event.type === 'output') {
      const { stream, chunk } = event
      // With a launcher only rank 0 runs the command, so its standard output needs no labels.
      const isPlain =
        stream === 'stdout' && membership.rank === 0 && pickLauncherFields(group?.task.record.group)
      await group?.print(stream, isPlain ? chunk : lines[stream].take(chunk))
    }
    if (event.type === 'result')
      for (const stream of ['stdout', 'stderr'] as const) await group?.print(stream, lines[stream].end())
    if (event.type !== 'state' || event.detail === undefined) return
    if (event.state === 'fallback' || event.state === 'leasing')
      group?.handle({ type: 'round-reported', detail: event.detail })
  }
}

/** Prefixes each line with a label. Latin-1 preserves every byte. A carriage return also ends a line, so that progress bars update. */
export class LinePrefixer {
  private readonly label: string
  private open = ''
  private isAfterReturn = false

  constructor(label: string) {
    this.label = label
  }

  take(chunk: Uint8Array): Uint8Array {
    const text = this.open + Buffer.from(chunk).toString('latin1')
    const end = Math.max(text.lastIndexOf('\n'), text.lastIndexOf('\r')) + 1
    this.open = text.slice(end)
    const whole = Buffer.from(this.labelled(text.slice(0, end)), 'latin1')
    return this.open.length > LIMITS.groupLineBytesMax ? Buffer.concat([whole, this.end()]) : whole
  }

  /** Flushes the buffered partial line, adding a newline. */
  end(): Uint8Array {
    return this.open === '' ? new Uint8Array() : this.take(Buffer.from('\n'))
  }

  private labelled(lines: string): string {
    if (lines === '') return ''
    const isRestOfCrlf = this.isAfterReturn && lines.startsWith('\n')
    this.isAfterReturn = lines.endsWith('\r')
    return (
      (isRestOfCrlf ? '' : this.label) + lines.replace(/(?:\n|\r(?!\n))(?!$)/g, (end) => end + this.label)
    )
  }
}
