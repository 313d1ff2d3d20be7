/**
 * Does the setup that bubblewrap cannot do itself, and then execs bubblewrap.
 *
 * Usage: node sandbox-main.ts BWRAP ARGUMENT..., with the guest's variables encoded by `wrapVariables`.
 */

import { writeSync } from 'node:fs'
import { constants } from 'node:os'
import { findDesktopSocket } from '../../../os/index.ts'
import { CurrentProcessSyscalls } from '../../../os/native/index.ts'
import { buildKeyringSeccompFilter } from '../core/system-calls.ts'
import { unwrapVariables } from '../core/variables.ts'

/** The exit code that shells use for a program that cannot be executed. */
const EXIT_NOT_STARTED = 126

function refuse(cause: string): void {
  writeSync(2, `populi: the sandbox was not started: ${cause}\n`)
  process.exitCode = EXIT_NOT_STARTED
}

function becomeBubblewrap([bwrap = '', ...rest]: readonly string[]): void {
  const own = new CurrentProcessSyscalls()
  const exposed = own.scopeAbstractSockets() ? undefined : findDesktopSocket()
  if (exposed !== undefined)
    return refuse(`this kernel cannot keep a guest from the desktop's socket ${exposed}`)
  const filter = buildKeyringSeccompFilter(process.arch)
  if (filter === undefined) return refuse(`there is no seccomp filter for the processor ${process.arch}`)
  own.passOnlyStandardStreams()
  const { options, outside } = unwrapVariables(process.env)
  const unlisted = own.memoryFile(Buffer.from(options.map((option) => `${option}\0`).join('')))
  const files = ['--args', String(unlisted), '--seccomp', String(own.memoryFile(filter))]
  // Make bubblewrap ignore the signals sent to the whole process group. Otherwise it would die, and the command's exit code would be lost.
  for (const name of ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const) own.ignore(constants.signals[name])
  own.exec([bwrap, ...files, ...rest], outside)
}

try {
  becomeBubblewrap(process.argv.slice(2))
} catch (thrown) {
  refuse(thrown instanceof Error ? thrown.message : String(thrown))
}
