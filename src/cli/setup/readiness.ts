/** `populi join --wait-ready`: waits until a newly joined node is operational. */
import { CodedError, isErrorWithCode, LIMITS, SELF_TEST_ENV } from '../../base/index.ts'
import type { StatusView } from '../../node/control/index.ts'
import { isMacos } from '../../os/index.ts'
import type { Cli } from '../command.ts'
import { duration } from '../render/time.ts'

const POLL_EVERY_MS = 250
export interface NodeReadinessReport {
  readonly leader: string
  readonly gpus: number
  readonly lends: boolean
  /** `false` if the role or the operating system does not allow a trial task. */
  readonly hasRunTrial: boolean
}

/** @throws CodedError `enrol.not_ready` */
export async function waitUntilReady(cli: Cli, withinMs: number): Promise<NodeReadinessReport> {
  const until = cli.io.now() + withinMs
  const notReady = (why: string): CodedError => new CodedError('enrol.not_ready', { why })
  for (;;) {
    const found = await read(cli).catch(messageOf)
    if (typeof found !== 'string') {
      const trial =
        found.role !== 'submitter' &&
        !isMacos() &&
        (await runTrial(cli, found.nodeId, withinMs).catch(messageOf))
      if (typeof trial === 'string') throw notReady(`a trial task failed: ${trial}`)
      const gpus = (await cli.client.gpus()).find(({ self }) => self)?.gpus.length ?? 0
      return {
        leader: found.authority.leader ?? '',
        gpus,
        lends: found.remoteExecute.enabled,
        hasRunTrial: trial,
      }
    }
    if (cli.io.now() >= until) throw notReady(`after ${duration(withinMs)}, ${found}`)
    await cli.io.pause(POLL_EVERY_MS)
  }
}

function messageOf(thrown: unknown): string {
  if (thrown instanceof CodedError) return thrown.message
  throw thrown
}

/** @returns the node's status, or the reason why the node is not ready yet. */
async function read({ client }: Cli): Promise<StatusView | string> {
  // Used as a quorum check: listing leases succeeds only after a majority has confirmed the leader.
  await client.leases()
  const status = await client.status()
  const { role, leader, learners, appliedIndex, commitIndex } = status.authority
  if (leader === undefined) return 'it knows no leader'
  const isBehind =
    role === 'none'
      ? status.role === 'admin' && learners.length < LIMITS.raftLearnersMax
      : appliedIndex < commitIndex
  if (isBehind) return 'it has not caught up with the log'
  if (status.gpusWithheld.some(({ reason }) => reason === 'gpu_driver_silent'))
    return 'its GPU driver has not answered'
  return status
}

/** @returns true if the trial task completed, false if this machine cannot run one, or else the reason for the failure. */
async function runTrial({ client }: Cli, nodeId: string, withinMs: number): Promise<boolean | string> {
  const request = {
    name: 'trial',
    argv: ['true'],
    on: nodeId,
    cwd: undefined,
    env: SELF_TEST_ENV,
    timeoutMs: undefined,
  }
  try {
    const { taskId } = await client.submit(request)
    const { state, error } = await client.wait(taskId, AbortSignal.timeout(withinMs))
    return state === 'completed' || (error ?? `\`populi task ${taskId}\` says why`)
  } catch (thrown) {
    // The worker role may not submit tasks, and a witness runs none.
    if (isErrorWithCode(thrown, 'role.not_allowed', 'node.witness')) return false
    throw thrown
  }
}
