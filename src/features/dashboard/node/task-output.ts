/** Reads a task's output for the dashboard: the last lines, chunks for a download, and search matches. */

import { LIMITS, type TaskId } from '../../../base/index.ts'
import type { CoreClient } from '../../../node/control/index.ts'
import { TaskOutputLineBuffer } from '../../overview/index.ts'
import { LineSplitter, readOutput } from '../../runs/index.ts'
import type { DashboardApi } from '../spec.ts'

type Logs = Pick<CoreClient, 'logs'>

export async function readLastOutputLines(control: Logs, id: TaskId): Promise<readonly string[]> {
  const output = new TaskOutputLineBuffer()
  await readOutput(control, id, { bytes: LIMITS.pageOutputBytesMax }, (chunk) => output.add(chunk))
  return output.lines
}

export async function readOutputPiece(
  control: Logs,
  id: TaskId,
  from: number,
): Promise<DashboardApi['output']['gets']> {
  const full = new AbortController()
  const chunks: Uint8Array[] = []
  let [next, bytes] = [from, 0]
  try {
    await control.logs(
      id,
      { follow: false, tail: { from } },
      async (event) => {
        if (full.signal.aborted) return
        next += event.type === 'output' ? event.chunk.length : event.bytes
        if (event.type !== 'output') return
        chunks.push(event.chunk)
        bytes += event.chunk.length
        if (bytes >= LIMITS.pageDownloadPieceBytesMax) full.abort()
      },
      full.signal,
    )
  } catch (thrown) {
    if (!full.signal.aborted) throw thrown
  }
  return { base64: Buffer.concat(chunks).toString('base64'), next: full.signal.aborted ? next : undefined }
}

export async function searchOutput(
  control: Logs,
  id: TaskId,
  text: string,
): Promise<DashboardApi['search']['gets']> {
  const wanted = text.toLowerCase()
  const lines: string[] = []
  let count = 0
  const splitter = new LineSplitter((line) => {
    if (line.toLowerCase().includes(wanted) && ++count <= LIMITS.pageMatchesMax) lines.push(line)
  })
  await readOutput(control, id, undefined, (chunk) => splitter.add(chunk))
  splitter.end()
  return { lines, count }
}
