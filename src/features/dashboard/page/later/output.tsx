/** Shows the tail of a task's output, with search and download for the full output. */

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatErrorSentences } from '../../../../cli/render/index.ts'
import { formatCountWithNoun } from '../../../overview/render/index.ts'
import { callNode, type PageCallResult } from '../calls.ts'
import { usePolledCall } from '../live.ts'
import type { DashboardContext } from '../scene.ts'
import {
  base64ToBytes,
  DebouncedSearchInput,
  NodeErrorBanner,
  ScrollingOutput,
  SLOW_TIMEOUT_MS,
  saveAsDownload,
} from './parts.tsx'

interface OutputProps {
  readonly taskId: string
  readonly name: string
  readonly lines: readonly string[]
  readonly scene: DashboardContext
}

export function TaskOutput({ taskId, name, lines, scene }: OutputProps): VNode {
  const [text, setText] = useState('')
  const run = (): Promise<string> =>
    downloadInPieces('The output', `${name}-${taskId}.log`, (from) =>
      callNode('output', { taskId, from }, SLOW_TIMEOUT_MS),
    )
  return (
    <>
      <div class="tools">
        <DebouncedSearchInput label="Search the output" onSearch={setText} />
        <button type="button" onClick={() => scene.begin({ label: 'Download', run })}>
          Download
        </button>
      </div>
      {text === '' ? (
        <ScrollingOutput text={lines.join('\n')} />
      ) : (
        <Matches key={text} taskId={taskId} text={text} />
      )}
    </>
  )
}

/** Searches once instead of polling, because a search reads the task's whole output. */
function Matches(asks: { taskId: string; text: string }): VNode {
  const { value, failure } = usePolledCall('search', asks, {
    timeoutMs: SLOW_TIMEOUT_MS,
    isFinal: () => true,
  })
  if (value === undefined)
    return failure === undefined ? <p class="dim">Searching…</p> : <NodeErrorBanner failure={failure} />
  const { lines, count } = value
  return (
    <>
      <p class="dim">
        {formatCountWithNoun(count, 'line')} found
        {count > lines.length && `; these are the first ${lines.length}`}
      </p>
      {count > 0 && <ScrollingOutput text={lines.join('\n')} follows={false} />}
    </>
  )
}

/** @returns the message for the user. */
export async function downloadInPieces(
  what: string,
  file: string,
  read: (from: number) => Promise<PageCallResult<'output'>>,
): Promise<string> {
  const pieces: Uint8Array<ArrayBuffer>[] = []
  for (let from: number | undefined = 0; from !== undefined;) {
    const { value, failure }: PageCallResult<'output'> = await read(from)
    if (value === undefined) return formatErrorSentences(failure)
    pieces.push(base64ToBytes(value.base64))
    from = value.next
  }
  saveAsDownload(file, pieces)
  return `${what} is saved as ${file}.`
}
