/** What has happened to tasks since the user last marked the recap as seen. */

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { RECAP_COLOURS } from '../../overview/render/index.ts'
import type { RecapEntry } from '../../overview/spec.ts'
import { CallFailureBanner } from './banners.tsx'
import { BACKGROUND_POLLING, buildDialogLink, usePolledCall } from './live.ts'

const SEEN_KEY = 'populi-seen'
const FIRST_VISIT_MS = 24 * 3_600_000
/** An older mark counts as this old, so that the recap of a user who never sets one does not grow for ever. */
const UNSEEN_MS_MAX = 7 * FIRST_VISIT_MS

/** Moves the stored mark, and returns it. A browser that blocks `localStorage` starts anew with each visit. */
function moveSeenMark(move: (storedUnixMs: number | undefined) => number): number {
  try {
    const mark = Math.floor(move(Number(localStorage.getItem(SEEN_KEY)) || undefined))
    localStorage.setItem(SEEN_KEY, String(mark))
    return mark
  } catch {
    return Math.floor(move(undefined))
  }
}

export function Recap({
  time,
  isShown,
}: {
  time: number
  isShown: (entry: RecapEntry) => boolean
}): VNode | null {
  const [sinceUnixMs, setSince] = useState(() =>
    moveSeenMark((stored = time - FIRST_VISIT_MS) => Math.min(time, Math.max(stored, time - UNSEEN_MS_MAX))),
  )
  const { value, failure } = usePolledCall('recap', { sinceUnixMs }, BACKGROUND_POLLING)
  if (failure?.code !== undefined)
    return (
      <div class="wide">
        <CallFailureBanner failure={failure} />
      </div>
    )
  // The list of machines already shows which ones are away.
  const entries = value?.entries.filter(isShown) ?? []
  if (value === undefined || entries.every(({ kind }) => kind === 'missing')) return null
  const since = new Date(sinceUnixMs).toLocaleString(undefined, {
    weekday: 'short',
    hour: 'numeric',
    minute: '2-digit',
  })
  return (
    <section aria-label="Recap" class="wide recap">
      <div>
        <h2>Since {since}</h2>
        {entries.some(({ kind }) => kind !== 'files' && kind !== 'missing') && (
          <button type="button" onClick={() => setSince(moveSeenMark(() => value.atUnixMs))}>
            Mark as seen
          </button>
        )}
      </div>
      <ul class="card">
        {entries.map(({ kind, text, taskId, errorLine, commands }, at) => (
          <li key={at} class={RECAP_COLOURS[kind]}>
            <a href={taskId === undefined ? '#view=tasks' : buildDialogLink('task', taskId)}>
              <b>{kind}</b> {text}
            </a>
            {errorLine !== undefined && <samp>{errorLine}</samp>}
            {kind === 'files' && <code>populi {commands[0]}</code>}
          </li>
        ))}
      </ul>
    </section>
  )
}
