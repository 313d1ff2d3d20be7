/** The result files of a task. They are only saved and never displayed, because a result can be a page with scripts. */

import type { VNode } from 'preact'
import { formatSize } from '../../../../base/index.ts'
import { ago } from '../../../../cli/render/index.ts'
import { ActionButton } from '../actions.tsx'
import { callNode } from '../calls.ts'
import { BACKGROUND_POLLING, usePolledCall } from '../live.ts'
import type { DashboardContext } from '../scene.ts'
import { downloadInPieces } from './output.tsx'
import { SLOW_TIMEOUT_MS } from './parts.tsx'

export function ResultFiles({ taskId, scene }: { taskId: string; scene: DashboardContext }): VNode | null {
  const { files = [] } = usePolledCall('results', { taskId }, BACKGROUND_POLLING).value ?? {}
  if (files.length === 0) return null
  return (
    <section aria-label="Results">
      <h2>Results, as they are now on {scene.view.node}</h2>
      <ul class="card">
        {files.map(({ name, bytes, modifiedUnixMs, refusal }) => {
          const run = (): Promise<string> =>
            downloadInPieces('The result', name.replace(/.*\//s, ''), (from) =>
              callNode('result', { taskId, name, modifiedUnixMs, from }, SLOW_TIMEOUT_MS),
            )
          return (
            <li key={name} class="task">
              <p>
                {name}{' '}
                <span class="dim">
                  {refusal ?? `${formatSize(bytes)}, modified ${ago(scene.time - modifiedUnixMs)}`}
                </span>
              </p>
              {refusal === undefined && <ActionButton scene={scene} label="Download" of={name} run={run} />}
            </li>
          )
        })}
      </ul>
    </section>
  )
}
