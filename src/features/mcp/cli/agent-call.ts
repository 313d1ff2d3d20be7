/** The context of one MCP tool call: the calling agent, its permissions, and its connection to the node. */

import { Cli, type CliIo } from '../../../cli/index.ts'
import { optionName } from '../../../node/task-options/index.ts'
import { rewriteCliHintsAsTools } from '../core/hints.ts'
import { truncateAgentText } from '../core/results.ts'
import type { AgentRights } from '../core/rights.ts'

export interface AgentCall {
  /** A `Cli` whose working directory is `rights.root`, and whose control calls carry the name of the agent. */
  readonly cli: Cli
  readonly agent: string
  readonly rights: AgentRights
  /** Aborts when the client cancels the call or disconnects. */
  readonly signal: AbortSignal
  /** When the tool call started, as a `performance.now()` value. */
  readonly begunMs: number
}

/** A copy of `cli` that has another current folder, and collects its messages instead of printing them. */
export function createCapturingCli(cli: Cli, cwd: string, deps = cli.deps, notices: string[] = []): Cli {
  const write = async (data: string | Uint8Array): Promise<void> => {
    notices.push(`${data}`.replace(/^populi: /, '').trim())
  }
  const sink = { value: { isTerminal: false, columns: undefined, write } }
  // Uses a prototype, because spreading would invoke the getters that read the process state.
  const io: CliIo = Object.create(cli.io, { cwd: { value: cwd }, stdout: sink, stderr: sink })
  return Object.assign(new Cli(io, deps, cli.features), { dataDir: cli.dataDir, profile: cli.profile })
}

/** Awaits `work`. @returns `undefined` if `signal` aborts first; `work` itself is not cancelled. */
export function unlessAborted<Result>(
  work: Promise<Result>,
  signal: AbortSignal,
): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const leave = (): void => resolve(undefined)
    if (signal.aborted) leave()
    signal.addEventListener('abort', leave, { once: true })
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', leave))
  })
}

/** Runs `work` with a signal that aborts when the call is cancelled, or `afterMs` after the call began. */
export async function withCallTimeout<Result>(
  { signal, begunMs }: Pick<AgentCall, 'signal' | 'begunMs'>,
  afterMs: number,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result | undefined> {
  const late = new AbortController()
  const timer = setTimeout(() => late.abort(), Math.max(0, begunMs + afterMs - performance.now()))
  const either = AbortSignal.any([signal, late.signal])
  try {
    return await unlessAborted(work(either), either)
  } finally {
    clearTimeout(timer)
  }
}

/** Replaces the commands and flags in a CLI message with tools and their arguments, and truncates the result. */
export function formatForAgent({ taskOptions }: Pick<Cli, 'taskOptions'>, text: string): string {
  const flags = taskOptions.filter(({ tool }) => tool !== undefined).map(optionName)
  return truncateAgentText(rewriteCliHintsAsTools(text, ['files', ...flags]))
}
