/** Starts the node in the background without a service manager (`populi up --detach`), and rotates its log. */
import { closeSync, copyFileSync, existsSync, fstatSync, ftruncateSync, openSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { CodedError, LIMITS, present, type SerializedError, tryOrUndefined } from '../base/index.ts'

const STANDARD_ERROR = 2
const LOG_POLL_MS = 10_000
const PRIVATE = 0o600

export const nodeLogPath = (dataDir: string): string => join(dataDir, 'node.log')

/** Implements `CliDeps.startDetached`. Waits for the child's first JSON line, which reports either readiness or the startup error. */
export async function startDetachedNode(
  argv: readonly string[],
  logPath: string,
  signal: AbortSignal,
  env: NodeJS.ProcessEnv = process.env,
  cwd?: string,
): Promise<void> {
  if (!existsSync(dirname(logPath))) throw new CodedError('store.absent', { path: dirname(logPath) })
  const log = openSync(logPath, 'a', PRIVATE)
  const { spawn } = process.getBuiltinModule('node:child_process')
  const child = spawn(process.execPath, [...process.execArgv, '--', process.argv[1] ?? '', ...argv], {
    detached: true,
    env,
    cwd,
    stdio: ['ignore', 'pipe', log],
  })
  closeSync(log)
  const output = present(child.stdout, 'the pipe that was asked for')
  signal.addEventListener('abort', () => child.kill('SIGTERM'))
  const line = await new Promise<string>((resolve, reject) => {
    createInterface({ input: output }).once('line', resolve)
    child.once('error', reject)
    child.once('close', () => reject(new CodedError('node.ended_early', { log: logPath })))
  })
  output.destroy()
  child.unref()
  const { error } = JSON.parse(line) as { readonly error?: SerializedError }
  if (error !== undefined) throw CodedError.fromShape(error)
}

/**
 * Rotates the log by copy and truncate, if standard error is the file that `startDetachedNode` opened. The file is open in append mode, so
 * writes continue at its new end.
 */
export function startLogRotation(dataDir: string): void {
  const path = nodeLogPath(dataDir)
  const file = statSync(path, { throwIfNoEntry: false })
  const { dev, ino } = fstatSync(STANDARD_ERROR)
  if (file === undefined || file.ino !== ino || file.dev !== dev) return
  setInterval(() => rotateFullLog(path, STANDARD_ERROR), LOG_POLL_MS).unref()
}

export function rotateFullLog(path: string, descriptor: number): void {
  if (fstatSync(descriptor).size <= LIMITS.detachedLogBytesMax) return
  // The disk may be full, or the user may have deleted the log. Neither must end the node.
  tryOrUndefined(() => copyFileSync(path, `${path}.old`))
  tryOrUndefined(() => ftruncateSync(descriptor))
}
