/** A temporary node for the rollout drill. It runs as a child process, with a temporary data directory and loopback ports. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { CodedError, type SerializedError } from '../../../base/index.ts'
import {
  type Client,
  CORE_CALLS,
  type CoreClient,
  createControlClient,
  type RunRequest,
  type SwitchName,
  type TaskDetailView,
  type TaskView,
} from '../../../node/control/index.ts'
import { OVERVIEW_CALLS } from '../../overview/spec.ts'

/** A generous timeout, which only a hung drill reaches. */
const TIMEOUT_MS = 60_000
const POLL_MS = 20
/** The environment variables that drill nodes inherit. Others are dropped, to keep out the user's settings, collectors and service manager. */
const INHERITED = /^(PATH|HOME|TMPDIR|XDG_(CACHE_HOME|RUNTIME_DIR)|LD_LIBRARY_PATH|NODE_\w+|MALLOC_\w+)$/

/** @param what the awaited condition, worded to follow "until" in the timeout error. @throws CodedError `rollout.drill_stuck` */
export async function pollUntil(what: string, holds: () => Promise<boolean>): Promise<void> {
  const end = performance.now() + TIMEOUT_MS
  while (!(await holds())) {
    if (performance.now() > end) throw new CodedError('rollout.drill_stuck', { what })
    await sleep(POLL_MS)
  }
}

export class DrillNode {
  readonly nodeId: string
  readonly dataDir: string
  readonly client: CoreClient & Client<typeof OVERVIEW_CALLS>
  /** The token of the node's HTTP interface. Tasks get it as an environment variable, and it must not appear in any log. */
  readonly secret: string
  log = ''
  private url = ''
  private child: ChildProcess | undefined

  constructor(nodeId: string, dataDir: string, secret: string) {
    this.nodeId = nodeId
    this.dataDir = dataDir
    this.secret = secret
    this.client = createControlClient(dataDir, { ...CORE_CALLS, ...OVERVIEW_CALLS })
  }

  async start(flags: readonly string[], signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name))
    const env = { ...Object.fromEntries(inherited), VOX_MESH_TOKEN: this.secret }
    const up = ['up', '--json', '--data-dir', this.dataDir, '--peer-port=0', '--facade-port=0', ...flags]
    const argv = [...process.execArgv, process.argv[1] ?? '', ...up]
    const child = spawn(process.execPath, argv, { env, stdio: ['ignore', 'pipe', 'pipe'] })
    this.child = child
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.log += text
    })
    const line = await new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once('line', resolve)
      child.once('error', reject)
      child.once('close', () =>
        reject(new CodedError('rollout.drill_stuck', { what: 'its node has started' })),
      )
    })
    const { error } = JSON.parse(line) as { readonly error?: SerializedError }
    if (error !== undefined) throw CodedError.fromShape(error)
    this.url = (await this.client.status()).facadeUrls[0] ?? ''
  }

  /** Kills the node. Its guardian process then terminates the commands that still run. */
  async kill(): Promise<void> {
    const { child } = this
    if (child?.kill('SIGKILL') === true) await once(child, 'exit')
  }

  async turn(name: SwitchName, on: boolean): Promise<void> {
    await this.client.switches({ change: { name, on } })
  }

  /** Builds a request that runs `argv` on this node, for the other node to submit. */
  command(...argv: readonly string[]): RunRequest {
    const env = { DRILL_TOKEN: this.secret }
    return { argv, on: this.nodeId, cwd: '/', env, timeoutMs: TIMEOUT_MS, demand: { noWait: true } }
  }

  async finish(request: RunRequest): Promise<TaskView> {
    return this.ended(await this.client.submit(request))
  }

  async ended({ taskId }: TaskView): Promise<TaskDetailView> {
    await pollUntil(
      'a task has ended',
      async () => (await this.client.task(taskId)).endedUnixMs !== undefined,
    )
    return this.client.task(taskId)
  }

  /** Waits until placement would give a task to `other`. */
  untilCanUse(other: DrillNode): Promise<void> {
    const isChosen = async (): Promise<boolean> =>
      (await this.client.plan(other.command('true'))).node === other.nodeId
    return pollUntil(`the ${other.nodeId} takes tasks`, isChosen)
  }

  async http(path: string, body?: object): Promise<{ readonly ok: boolean; readonly text: string }> {
    const response = await fetch(`${this.url}${path}`, {
      headers: { authorization: `Bearer ${this.secret}`, 'content-type': 'application/json' },
      signal: AbortSignal.timeout(TIMEOUT_MS),
      ...(body !== undefined && { method: 'POST', body: JSON.stringify(body) }),
    })
    return { ok: response.ok, text: await response.text() }
  }

  /** Reads the node's transport-layer byte counter, which no kill switch affects. @param protocol if absent, all protocols are summed. */
  async bytes(direction: 'sent' | 'received', protocol?: string): Promise<number> {
    const labels = [`direction="${direction}"`, ...(protocol === undefined ? [] : [`protocol="${protocol}"`])]
    return (await this.http('/metrics')).text
      .split('\n')
      .filter(
        (line) => line.startsWith('populi_net_bytes_total{') && labels.every((one) => line.includes(one)),
      )
      .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
  }
}

export interface DrillNodePair {
  readonly submitter: DrillNode
  readonly worker: DrillNode
}
