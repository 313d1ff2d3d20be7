/** Starts and monitors a helper: a task that lends another machine's GPU to a local model server, through a forwarded port. */

import { CodedError, LIMITS, type TaskId, toCodedError } from '../../../../base/index.ts'
import { sleep } from '../../../../node/index.ts'
import { clientPortsOf } from '../../../../os/index.ts'
import type { ForwardNotice } from '../../../forward/spec.ts'
import type { GpuHelperPlacement } from './helper-choice.ts'
import { POLL_HELPER } from './messages.ts'
import { ModelServerTask, type ServerRun } from './run.ts'

const POLL_EVERY_MS = 500

export interface Helper {
  readonly place: GpuHelperPlacement
  /** The local port that is forwarded to the helper. */
  readonly localPort: number
}

/** The helpers' addresses, which replace `$RPC` in the server's command. */
export const joinHelperAddresses = (helpers: readonly Helper[]): string | undefined =>
  helpers.map(({ localPort }) => `127.0.0.1:${localPort}`).join() || undefined

/** Keeps helpers from listening on all interfaces under `--split-mode tensor`. They do so for other helpers, which cannot find them anyway. */
export const SPLIT_SERVER_ENV = { GGML_RPC_NO_COMM: '1' }

/** Finds a helper without a connection. llama-server skips a helper with a different protocol version, and then runs on the CPU. */
export async function findUnusedHelper(helpers: readonly Helper[]): Promise<Helper | undefined> {
  const isUsed = async ({ localPort }: Helper): Promise<boolean> =>
    (await clientPortsOf(localPort)).length > 0
  // Checks twice, because reading the kernel's socket table can miss a row while other sockets open and close.
  for (const helper of helpers) if (!(await isUsed(helper)) && !(await isUsed(helper))) return helper
  return undefined
}

/**
 * Starts a helper that stops when the run ends. Its exit is not awaited, because its machine may be gone.
 * @throws CodedError the cause of the end of the run
 */
export async function startHelper(run: ServerRun, place: GpuHelperPlacement): Promise<Helper> {
  const { node, port, request } = place
  const { rpc, scheduler, starts, self } = run.context
  const about = { model: run.model, node: self, helper: node.nodeId }
  const lose = (why: string): void => run.end(new CodedError('models.helper_lost', { ...about, why }))
  const disconnects = starts.disconnectsOf(node.peer)
  const listens = async (taskId: TaskId): Promise<boolean> => {
    const answer = await rpc
      .request(node.peer, POLL_HELPER, { taskId, port }, LIMITS.modelSilenceMsMax)
      .catch(() => undefined)
    // llama.cpp cannot reconnect, so even a brief disconnect ends the run.
    if (answer === undefined || starts.disconnectsOf(node.peer) !== disconnects) lose('is out of reach')
    else if (answer.listens === 'beyond_loopback') run.end(new CodedError('models.helper_exposed', about))
    else if (answer.isHung) lose(`has hung for ${LIMITS.modelHelperStallMsMax / 1000} seconds`)
    else if (answer.mustLeave && run.stage === 'ready') void run.leave()
    else if (answer.mustLeave) run.end(run.refusal(`${node.nodeId} needs its GPU for other work`))
    return answer?.listens === 'on_loopback'
  }
  const task = new ModelServerTask(run, request, place)
  await task.untilReady(listens, port)
  const watch = async (): Promise<void> => {
    while (!run.helpersSignal.aborted && task.id !== undefined) {
      await listens(task.id)
      await sleep(scheduler, POLL_EVERY_MS)
    }
  }
  void watch()
  return new Promise((resolve, reject) => {
    const report = async (notice: ForwardNotice): Promise<void> => {
      if (notice.type === 'open') resolve({ place, localPort: notice.localPort ?? 0 })
    }
    starts
      .forward({ to: node.nodeId, port, localPort: 0 }, report, run.helpersSignal)
      .catch((thrown: unknown) => {
        const { code, message } = toCodedError(thrown)
        lose(
          code === 'forward.not_lent'
            ? 'was taken back with `populi lend off`'
            : `may not be used (${message})`,
        )
      })
      .finally(() => reject(run.cause))
  })
}
