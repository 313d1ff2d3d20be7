/** Runs one task of `populi doctor --test`. */
import { SELF_TEST_ENV } from '../../../../base/index.ts'
import type { Cli } from '../../../../cli/index.ts'
import { findTaskFailureHint, formatTaskOutcome } from '../../../../cli/render/index.ts'
import type { RunRequest, TaskView } from '../../../../node/control/index.ts'
import { buildFinding, type Finding } from '../finding.ts'

export const TEST_TIMEOUT_MS = 120_000

/** `kind`, `outcome`, `call` and `code` go into the report, so they hold nothing private. */
export interface TestResult {
  readonly kind: 'files' | 'cancel' | 'gpu'
  readonly outcome: 'passed' | 'failed' | 'skipped'
  readonly call?: string | undefined
  readonly code?: number | undefined
  /** The description of a passed test, or the reason for a skipped one. */
  readonly text?: string
  readonly finding?: Finding
}

export interface Machine {
  readonly cli: Cli
  readonly node: string
  readonly isSelf: boolean
}

/** @param onLine gets the command's first line of output. The task is cancelled when it has returned. */
export async function runTestTask(
  { cli, node }: Machine,
  asked: Pick<RunRequest, 'argv' | 'folder' | 'demand'>,
  onLine?: (line: string) => Promise<void>,
): Promise<{ readonly view: TaskView | undefined; readonly line: string | undefined }> {
  const request = {
    ...asked,
    name: 'doctor-test',
    on: node,
    cwd: undefined,
    env: SELF_TEST_ENV,
    timeoutMs: TEST_TIMEOUT_MS,
    demand: { ...asked.demand, noWait: true },
  }
  let output = ''
  let line: string | undefined
  let taskId: TaskView['taskId'] | undefined
  let result: TaskView | undefined
  await cli.client.run(
    request,
    async (event) => {
      if (event.type === 'state') taskId = event.taskId
      if (event.type === 'result') result = event.task
      if (event.type !== 'output' || event.stream !== 'stdout' || line !== undefined) return
      output += Buffer.from(event.chunk).toString()
      line = /^(.*)\n/.exec(output)?.[1]
      if (line === undefined || onLine === undefined || taskId === undefined) return
      await onLine(line)
      // The command may have ended by itself.
      cli.client.cancel(taskId).catch(() => undefined)
    },
    new AbortController().signal,
  )
  return { view: result, line }
}

/** The result for a task that has not done what it should. @param why absent if the task's own outcome says it. */
export function failedTask(
  { node }: Machine,
  kind: TestResult['kind'],
  task: TaskView | undefined,
  why = (task && formatTaskOutcome(task)?.split('\n')[0]) ?? 'it has no result',
): TestResult {
  const finding = buildFinding(node, 'doctor.test_failed', { kind, why, taskId: task?.taskId ?? 'last' })
  const hint = task?.reason === 'no_eligible_node' ? findTaskFailureHint(task) : undefined
  return { kind, outcome: 'failed', finding: { ...finding, ...(hint && { hint }) } }
}
