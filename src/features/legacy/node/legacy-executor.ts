/**
 * Runs commands locally, but hands over those that target a legacy worker (`legacy-execution.ts`). If that worker is lost, the retry runs
 * locally, provided that the user allowed it.
 */

import type { Execution, ExecutionSpec, OutputReader } from '../../../exec/index.ts'
import type { FullNodeConfig } from '../../../node/config/index.ts'
import type { Executor } from '../../../node/index.ts'
import type { FallbackPolicy } from '../../../task/index.ts'
import { LegacyExecution, type LegacyExecutionDeps, type LegacyWorker } from './legacy-execution.ts'

/** The environment variable that names a task's legacy worker. The environment is used because only the executor reads it. */
const VARIABLE = 'POPULI_OLD_WORKER'
/** Used instead of `VARIABLE` for a task that may not run here when its legacy worker is lost. */
const ONLY_VARIABLE = 'POPULI_ONLY_OLD_WORKER'
/** The label with which a legacy worker names the agent whose inbox it reads, as in `VOX_MESH_LABELS=agent=2`. */
const AGENT_LABEL = /^agent=([0-9]+)$/
/** Allows three missed heartbeats, which legacy nodes send every 30 seconds. */
const SILENCE_MS_MAX = 100_000
/** How many task ids to remember as already sent to a legacy worker. A retry of a forgotten one is sent there again instead of running locally. */
const REMEMBERED_MAX = 1000

/** The environment variables that route a task to a legacy worker. */
export const buildLegacyWorkerEnv = (
  { nodeId, agent }: LegacyWorker,
  fallback: FallbackPolicy,
): Readonly<Record<string, string>> => ({
  [fallback === 'local' ? VARIABLE : ONLY_VARIABLE]: `${agent}@${nodeId}`,
})

/** Returns `undefined` if the legacy node has no agent label, or remote work is off on this node. @param record the legacy node's own record. */
export function parseLegacyWorker(
  { remote }: Pick<FullNodeConfig, 'remote'>,
  nodeId: string,
  record: Readonly<Record<string, unknown>>,
): LegacyWorker | undefined {
  if (!remote.remoteExecute || !remote.leaseGating) return undefined
  const { capabilities } = record
  const labels = typeof capabilities === 'object' && capabilities !== null && 'labels' in capabilities
  const texts = labels && Array.isArray(capabilities.labels) ? capabilities.labels : []
  const [agent] = texts.flatMap((label) => AGENT_LABEL.exec(String(label))?.[1] ?? [])
  return agent === undefined ? undefined : { nodeId, agent }
}

export const hasMissedHeartbeats = (seenUnixMs: number, now: number): boolean =>
  now - seenUnixMs > SILENCE_MS_MAX

export class LegacyExecutor implements Executor {
  private readonly executor: Executor
  private readonly parts: () => LegacyExecutionDeps
  private readonly handedOver = new Set<string>()

  /** @param parts called only when a task is handed over to a legacy worker. */
  constructor(executor: Executor, parts: () => LegacyExecutionDeps) {
    this.executor = executor
    this.parts = parts
  }

  run(spec: ExecutionSpec, onOutput: OutputReader): Execution {
    const { [VARIABLE]: first, [ONLY_VARIABLE]: only, ...env } = spec.env
    const task = env['POPULI_TASK_ID'] ?? ''
    // Never send a guest's command to a legacy worker, which would run it without a sandbox.
    const target = spec.container?.isConfined === true ? undefined : (only ?? first)
    const [agent = '', ...name] = target?.split('@') ?? []
    if (target === undefined || (only === undefined && this.handedOver.has(task)))
      return this.executor.run({ ...spec, env }, onOutput)
    const [oldest] = this.handedOver
    if (oldest !== undefined && this.handedOver.size >= REMEMBERED_MAX) this.handedOver.delete(oldest)
    this.handedOver.add(task)
    return new LegacyExecution(this.parts(), { ...spec, env }, { agent, nodeId: name.join('@') }, onOutput)
  }
}
