/**
 * The files process scans folders, and sends and receives trees of files. It may use blocking calls, because nothing
 * else waits for it. It exits when the channel to its node closes.
 *
 * Usage: node files-main.ts FOLDER NODE VERSION, with `files` of the data directory, the name and version of the node, and an IPC channel.
 */
import { flushCompileCache } from 'node:module'
import { resolve } from 'node:path'
import { CodedError, present, toCodedError } from '../../../base/index.ts'
import { readInstalledVersion } from '../../../os/index.ts'
import { setMachineNameForErrors } from './disk.ts'
import { FilesOperationRunner } from './operation-runner.ts'
import type { FilesIpcRequest, FilesIpcResponse } from './protocol.ts'
import type { FilesOperationContext } from './transfer/transfer.ts'

const [folder, node, nodeVersion] = process.argv.slice(2)
// A node that was running during an upgrade starts the new program, which would misread its calls.
if (nodeVersion !== readInstalledVersion()) {
  process.stderr.write('another version was installed while the node ran; type `populi service restart`')
  process.exit(1)
}
setMachineNameForErrors(present(node, 'the name of the node'))
const work = new FilesOperationRunner(resolve(present(folder, 'the folder')))
const running = new Map<number, AbortController>()

const answer = (message: FilesIpcResponse): void => void process.send?.(message)

async function execute({ call, operation, request }: FilesIpcRequest & { kind: 'call' }): Promise<void> {
  const abort = new AbortController()
  running.set(call, abort)
  try {
    const report: FilesOperationContext = {
      signal: abort.signal,
      report: (progress) => answer({ kind: 'progress', call, progress }),
    }
    answer({ kind: 'result', call, result: await work.execute(operation, request, report) })
  } catch (thrown) {
    const error = abort.signal.aborted
      ? new CodedError('operation.cancelled', { what: `${operation} of files` })
      : toCodedError(thrown)
    answer({ kind: 'error', call, error: error.toShape() })
  } finally {
    running.delete(call)
  }
}

/** A user closes a viewer and starts it again to see the new rows, so the pause must be shorter than that start. */
const DEFERRED_POLL_MS = 1000

async function placeDeferredResults(): Promise<void> {
  // The next download or scan of that folder reports an error.
  if (await work.placeDeferredResults().catch(() => false)) answer({ kind: 'busy' })
  setTimeout(placeDeferredResults, DEFERRED_POLL_MS).unref()
}
setTimeout(placeDeferredResults, DEFERRED_POLL_MS).unref()

// Node.js writes no compile cache on SIGKILL, which is how this process is stopped, so write it here for the next run.
flushCompileCache()
// Leave the inherited working directory: it may be deleted, or be on a disk that needs to be unmounted.
process.chdir('/')
// Ignore the signals that a terminal or service manager sends to all of the node's processes. The node decides when this one stops.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)
process.on('disconnect', () => process.exit(0))
process.on('message', (question: FilesIpcRequest) => {
  if (question.kind === 'abort') running.get(question.call)?.abort()
  else void execute(question)
})
