/** The difference between two tasks, as `populi diff` prints it. */

import type { VNode } from 'preact'
import { usePolledCall } from '../live.ts'
import { NodeErrorBanner, SLOW_TIMEOUT_MS } from './parts.tsx'

const CLASSES: Readonly<Record<string, string>> = { '+': 'green', '-': 'red', '@': 'cyan' }

export function RunDifference(asks: { one: string; other: string }): VNode {
  const { value, failure } = usePolledCall('difference', asks, {
    isCostly: true,
    timeoutMs: SLOW_TIMEOUT_MS,
    isFinal: () => true,
  })
  return (
    <section aria-label="Difference">
      <h2>Difference</h2>
      <NodeErrorBanner failure={failure} />
      <pre class="difference">
        {value?.text.split(/^/m).map((line, at) => (
          <span key={at} class={CLASSES[line.charAt(0)]}>
            {line}
          </span>
        ))}
      </pre>
    </section>
  )
}
