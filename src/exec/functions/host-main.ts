/**
 * A function host: runs the calls of one function sequentially, in a process that can be killed. On SIGTERM from the guardian, it aborts
 * the running call and exits once the handler has settled. If the handler ignores the abort, the host gets SIGKILL like any command.
 *
 * Usage: node host-main.ts MODULE_URL NAME, with calls on stdin (`host-protocol.ts`).
 */

import { Socket } from 'node:net'
import { CodedError, present, toCodedError } from '../../base/index.ts'
import { hasChildProcesses } from '../../os/index.ts'
import { encodePipeFrame, readFrames } from '../frames.ts'
import type { FunctionHandler } from './handler.ts'
import { type CallResult, type FunctionCallMessage, functionCallMessageSchema } from './host-protocol.ts'
import { invokeFunctionHandler } from './invoke.ts'

const moduleUrl = present(process.argv[2], 'the URL of a module')
const name = present(process.argv[3], 'the name of a function')

const callPipe = new Socket({ fd: 0, readable: true, writable: false })
const loading = load()
let underWay: AbortController | undefined
let isLeaving = false

/** Imports the handler. A load error is returned, and becomes the result of the first call. */
async function load(): Promise<FunctionHandler | CodedError> {
  try {
    const loaded: { readonly default?: unknown } = await import(moduleUrl)
    if (typeof loaded.default === 'function') return loaded.default as FunctionHandler
    return notLoaded('its module has no default export that is a function')
  } catch (cause) {
    return notLoaded(toCodedError(cause).message, cause)
  }
}

function notLoaded(reason: string, cause?: unknown): CodedError {
  return new CodedError('function.not_loaded', { function: name, reason: reason.slice(0, 1000) }, { cause })
}

async function answer(call: FunctionCallMessage): Promise<void> {
  if (isLeaving) return
  const abort = new AbortController()
  underWay = abort
  const result = await resultOf(call, abort.signal)
  underWay = undefined
  // Discard the result if SIGTERM arrived during the call, as for a cancelled command.
  if (isLeaving) return leave()
  const mark = Buffer.from(call.mark, 'hex')
  process.stderr.write(mark)
  process.stdout.write(Buffer.concat([mark, encodePipeFrame(result)]))
}

async function resultOf(call: FunctionCallMessage, signal: AbortSignal): Promise<CallResult> {
  const handler = await loading
  if (handler instanceof CodedError) return { error: handler.toShape(), isSpent: true }
  const result = await invokeFunctionHandler(
    handler,
    { name, inputJson: call.inputJson },
    {
      taskId: call.taskId,
      fencingToken: call.fencingToken,
      traceparent: call.traceparent,
      signal,
      log: (line) => void process.stdout.write(`${line}\n`),
    },
  )
  return { ...result, isSpent: hasChildProcesses() }
}

/** Exits after flushing stdout and stderr. */
function leave(): void {
  process.stderr.write('', () => process.stdout.write('', () => process.exit(0)))
}

process.on('SIGTERM', () => {
  isLeaving = true
  if (underWay === undefined) leave()
  else underWay.abort(new CodedError('operation.cancelled', { what: `function ${name}` }))
})

readFrames(
  callPipe,
  functionCallMessageSchema,
  (call) => void answer(call),
  (error) => {
    process.stderr.write(`${error.message}\n`)
    process.exit(1)
  },
)
callPipe.on('error', () => undefined)
// A closed stdin means that the guardian has died, so exit. The node kills any children of this process.
callPipe.on('close', () => process.exit(0))
