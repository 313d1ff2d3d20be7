/** A virtual mesh of three voters, and tasks in it. */

import { expect } from 'vitest'
import { type LeaseId, LIMITS, type TaskId } from '../../../src/base/index.ts'
import type { NodeConfig } from '../../../src/node/config/index.ts'
import type { RunRequest } from '../../../src/node/control/views/task-view.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import type { TaskRecord } from '../../../src/task/index.ts'
import { VirtualMesh, type VirtualNode } from './virtual-mesh.ts'

export type Options = Omit<Partial<RunRequest>, 'argv'>

export class TaskScene {
  readonly mesh: VirtualMesh

  private constructor(mesh: VirtualMesh) {
    this.mesh = mesh
  }

  static async start(
    config: Partial<NodeConfig> = {},
    wallAheadMs: Readonly<Record<string, number>> = {},
    names = ['a', 'b', 'c'],
    prepare?: (mesh: VirtualMesh) => void,
  ): Promise<TaskScene> {
    const mesh = await VirtualMesh.start(names, config, wallAheadMs, {}, {}, prepare)
    await mesh.time.until('all vote', () => {
      const agreed = mesh.leader()?.node.core.status.committedConfiguration
      return agreed?.votersOutgoing.length === 0 && agreed.voters.length === names.length
    })
    await mesh.time.until('everybody is alive to everybody', () =>
      mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
    )
    return new TaskScene(mesh)
  }

  /** Makes `c` the leader of the authority: nodes that reach it can renew leases. */
  async leadByC(): Promise<void> {
    const { mesh } = this
    await mesh.time.until('c leads', () => {
      const leader = mesh.leader()
      if (leader !== undefined && leader.name !== 'c') {
        const { node } = leader
        if (node.core.status.transferTo === undefined) node.core.transferLeadership(mesh.get('c').peer)
        node.autopilot.observe()
      }
      return leader?.name === 'c'
    })
  }

  /** Submits a task at `a`. */
  submit(argv: readonly string[], options: Options = {}): Submission {
    const request = { argv, cwd: undefined, env: {}, on: undefined, timeoutMs: undefined, ...options }
    return this.mesh.get('a').node.submitter.submit(request)
  }

  /** Submits a task that runs on `b`; resolves when it runs there. */
  async running(argv: readonly string[], options: Options = {}): Promise<Submission> {
    const submission = this.submit(argv, { on: 'b', ...options })
    await this.untilState(submission, 'running')
    return submission
  }

  async untilState(submission: Submission, state: string): Promise<void> {
    const isThere = (): boolean => submission.task.record.state === state
    await this.mesh.time.until(`it is ${state}`, isThere, 60_000)
  }

  async finish(submission: Submission): Promise<TaskRecord> {
    await this.mesh.time.until('it has its result', () => submission.isSettled, 120_000)
    return submission.task.record
  }

  /** Kills `a`, and starts it again after a while. */
  async restart(taskId: TaskId, afterMs = 0): Promise<Submission> {
    this.mesh.kill('a')
    await this.mesh.time.run(afterMs)
    await this.mesh.boot('a')
    return this.mesh.get('a').node.submitter.find(taskId)
  }

  /** Cuts the links between these pairs; both ends are told. */
  cut(...pairs: readonly ('ab' | 'ac' | 'bc')[]): void {
    for (const [left = '', right = ''] of pairs) this.mesh.link(left, right, false)
  }

  heal(): void {
    for (const [left = '', right = ''] of ['ab', 'ac', 'bc']) this.mesh.restore(left, right)
  }

  /** Where and when the task was executed. */
  spans(taskId: TaskId): readonly { at: string; from: number; to: number | undefined }[] {
    const of = ({ name: at, executor }: VirtualNode) =>
      executor.spans.filter(({ key }) => key === taskId).map(({ from, to }) => ({ at, from, to }))
    return this.mesh.nodes.flatMap(of).sort((one, other) => one.from - other.from)
  }

  isExecuted(taskId: TaskId): boolean {
    return this.spans(taskId).some(({ to }) => to === undefined)
  }

  leases(): readonly LeaseId[] {
    return (
      this.mesh
        .leader()
        ?.node.authority.machine.leases()
        .map(({ leaseId }) => leaseId) ?? []
    )
  }

  /** Checks that two nodes never executed one task at the same time, and that no node stopped by itself. */
  judge(): void {
    expect(this.mesh.overlaps()).toEqual([])
    expect(this.mesh.failures).toEqual([])
  }
}

/** The content of the task's log, or the output of an earlier attempt. */
export async function printed(submission: Submission, attempt?: number): Promise<string> {
  const log = await submission.log(attempt)
  let text = ''
  for (let at = log.begin; at < log.end;) {
    const pieces = await log.read(at, LIMITS.outputReadBytesMax)
    for (const { chunk } of pieces) {
      text += new TextDecoder().decode(chunk)
      at += chunk.length
    }
  }
  return text
}

export const numbered = (count: number): string =>
  Array.from({ length: count }, (_, at) => `${at + 1}\n`).join('')
