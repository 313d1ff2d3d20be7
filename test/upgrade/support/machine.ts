/**
 * A machine on which another version of the program can be installed. Its data directory stays. The machine uses the commands of the
 * version that is installed, as its user would.
 */
import { expect, inject, vi } from 'vitest'
import { z } from 'zod'
import { DemoNode, type Status, statusShape } from '../../../bootstrap/testbeds/demo-node.ts'
import { createControlClient, UPGRADE_CALLS } from '../../../src/node/control/index.ts'
import { untilTask } from '../../e2e/support/conditions.ts'
import { PLAIN_LOGIN, taskShape } from '../../e2e/support/mesh.ts'

/** Each poll starts a process, which takes a third of a second of processor time. */
export const PATIENT = { timeout: 60_000, interval: 500 }

/** A busy test machine can keep leases of this length, and still renews them every five seconds. */
const LEASE_TTL_MS = '15000'

const inviteShape = z.looseObject({ invite: z.string() })
const nodesShape = z.array(z.looseObject({ nodeId: z.string(), peerId: z.string() }))
const tasksShape = z.array(z.looseObject({ taskId: z.string(), endedUnixMs: z.number().nullish() }))
const runShape = z.looseObject({
  base64: z.string().nullish(),
  task: z.looseObject({ state: z.string() }).nullish(),
})

/** What a user can look up later. An upgrade must not change any of it. */
export interface Past {
  readonly roster: readonly object[]
  /** The tasks that have ended. */
  readonly tasks: z.output<typeof tasksShape>
  /** The output of the first of these tasks. */
  readonly output: string
  readonly orders: readonly unknown[]
  readonly events: readonly unknown[]
}

export class Machine extends DemoNode {
  protected override program: string
  /** The address of the façade. It changes with each start. */
  facadeUrl = ''

  constructor(
    folder: string,
    name: string,
    program: string,
    peerPort: number,
    more: Readonly<Record<string, string>> = {},
  ) {
    // The released program lies in another folder in each run, so its compiled code must not go into the cache of this repository.
    const env = { POPULI_LEASE_TTL_MS: LEASE_TTL_MS, NODE_COMPILE_CACHE: inject('released').compileCache }
    super(folder, name, { ...PLAIN_LOGIN, ...env, ...more }, { peer: peerPort, facade: 0 })
    this.program = program
  }

  /** A node that is running keeps its old program until it is started again. */
  install(program: string): void {
    this.program = program
  }

  /** Enrols this machine under `nodeId`, with an invite of `host`. */
  async join(host: Machine, nodeId = this.name): Promise<void> {
    const { invite } = await host.json(inviteShape, ['invite'])
    await this.cli(['join', '-', '--node-id', nodeId], invite)
  }

  override async up(...flags: string[]): Promise<void> {
    await super.up(...flags)
    this.facadeUrl = (await this.status()).facadeUrls[0] ?? ''
  }

  /** Also ends a node that `populi service restart` has started. */
  override async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await super.end(signal)
    const client = createControlClient(this.dataDir, UPGRADE_CALLS)
    const status = await client.status().catch(() => undefined)
    if (status !== undefined && status.pid !== process.pid) process.kill(status.pid, signal)
  }

  override status(): Promise<Status> {
    return this.json(statusShape, ['status'])
  }

  async submit(options: readonly string[], script: string): Promise<string> {
    return (await this.cli(['submit', ...options, '--', 'bash', '-c', script])).trim()
  }

  task(id: string): Promise<z.output<typeof taskShape>> {
    return this.json(taskShape, ['task', id])
  }

  /** Runs a command with `populi run`, which may fail. */
  private async ran(options: readonly string[], argv: readonly string[]) {
    const { out: printed } = await this.call(['run', '--json', ...options, '--', ...argv])
    const events = printed
      .trim()
      .split('\n')
      .map((line) => runShape.parse(JSON.parse(line)))
    const output = events.map(({ base64 }) => Buffer.from(base64 ?? '', 'base64').toString())
    return { task: events.at(-1)?.task, output: output.join('') }
  }

  async past(): Promise<Past> {
    const [nodes, tasks, orders, events] = await Promise.all([
      this.json(nodesShape, ['nodes']),
      this.json(tasksShape, ['tasks', '--all']),
      this.json(z.array(z.unknown()), ['admin', 'orders']),
      this.cli(['events', '--json', '--since', '1d']),
    ])
    const ended = tasks.filter(({ endedUnixMs }) => typeof endedUnixMs === 'number')
    const [first] = ended
    return {
      roster: nodes.map(({ nodeId, peerId }) => ({ nodeId, peerId })),
      tasks: ended,
      output: first === undefined ? '' : await this.cli(['logs', first.taskId]),
      orders,
      events: events
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    }
  }

  /** Checks that everything in `past` is unchanged. A newer version may add fields. @returns the past as of now. */
  async expectPast(past: Past): Promise<Past> {
    const now = await this.past()
    expect(now.roster).toEqual(expect.arrayContaining([...past.roster]))
    const ids = new Set(past.tasks.map(({ taskId }) => taskId))
    expect(now.tasks.filter(({ taskId }) => ids.has(taskId))).toMatchObject(past.tasks)
    expect(now).toMatchObject({ output: past.output, orders: past.orders })
    expect(now.events.slice(0, past.events.length)).toMatchObject(past.events)
    return now
  }

  /** Checks that `on` runs a command for this machine. After a restart it can take a moment until all machines are connected. */
  async expectRuns(on: Machine): Promise<void> {
    const words = `from ${this.name} on ${on.name}`
    await vi.waitFor(async () => {
      expect(await this.ran(['--on', on.name], ['echo', words])).toMatchObject({
        task: { state: 'completed', node: on.name },
        output: `${words}\n`,
      })
    }, PATIENT)
  }

  /** Checks that a task is in the queue and never ran. After a restart it is `placing` until the connections have settled. */
  async expectWaits(id: string): Promise<void> {
    await untilTask(this, id, { state: 'queued', starts: 0 })
  }
}
