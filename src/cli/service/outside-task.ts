/** Lets a task restart the node that runs it, although the guardian kills all processes of a task when it ends. */

import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { isAlive, readProcess } from '../../os/index.ts'
import type { Cli } from '../command.ts'
import { nodeLogPath } from '../detached-node.ts'

/** A guardian leaves an orphan alone that has the mark of another execution. No execution has this one. */
const MARK = { POPULI_EXECUTION_ID: 'restart' }
/** The pid of the main process of the task that the restart waits for. */
const AFTER = 'POPULI_RESTART_AFTER'
const POLL_MS = 100
/** The time in which the result of an ended task reaches its submitter. */
const RESULT_DELIVERY_MS = 3000

export const outsideOfTasks = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv => ({
  ...env,
  POPULI_TASK_ID: undefined,
  POPULI_EXECUTION_OWNER: undefined,
  ...MARK,
})

/** Keeps the children of a restarted node from inheriting the mark. */
export function dropRestartMark(env: NodeJS.ProcessEnv): void {
  if (env['POPULI_EXECUTION_ID'] === MARK.POPULI_EXECUTION_ID) delete env['POPULI_EXECUTION_ID']
}

/** Implements `CliDeps.restartAfterTask`. The shell exits at once, so that the new process descends from none of the task's. */
export async function restartAfterTask(dataDir: string): Promise<void> {
  const program = [process.execPath, ...process.execArgv, '--', process.argv[1] ?? '']
  const argv = ['-c', '"$@" &', 'sh', ...program, 'service', 'restart', '--now', '--data-dir', dataDir]
  const env = { ...outsideOfTasks(process.env), [AFTER]: String(readProcess(process.pid)?.session) }
  const log = openSync(nodeLogPath(dataDir), 'a', 0o600)
  const { spawn } = process.getBuiltinModule('node:child_process')
  await once(spawn('/bin/sh', argv, { detached: true, cwd: '/', env, stdio: ['ignore', log, log] }), 'exit')
  closeSync(log)
}

/** Returns at once, unless `restartAfterTask` has started this process. */
export async function untilCallingTaskEnded({ io }: Cli): Promise<void> {
  if (io.env[AFTER] === undefined) return
  const main = readProcess(Number(io.env[AFTER]))
  while (main !== undefined && isAlive(main)) await io.pause(POLL_MS)
  await io.pause(RESULT_DELIVERY_MS)
}
