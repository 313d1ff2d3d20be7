/**
 * The guardian process: one per node. The node starts it, writes commands to its stdin and reads events from its
 * stdout. It is kept small so that it still works when the node does not: it holds the process groups, their deadlines
 * and a clock. When the pipe closes, the node is dead, and the guardian ends everything.
 *
 * Usage: node guardian-main.ts DIRECTORY NODE_PID [DELEGATED_GROUP], with `POPULI_EXECUTION_OWNER` in the environment.
 */

import { flushCompileCache } from 'node:module'
import { Socket } from 'node:net'
import { present, SystemClock } from '../base/index.ts'
import { readProcess } from '../os/index.ts'
import { CLibrary, OwnProcess } from '../os/native/index.ts'
import { createCommandStarter } from './command-starter.ts'
import { FrameWriter, readFrames } from './frames.ts'
import { Guardian } from './guardian.ts'
import { ExecutionJournal } from './journal.ts'
import { commandSchema } from './protocol.ts'

// Not `process.stdout`: its writes block on some systems and kinds of pipe, and then a stopped node would also stop the
// deadlines.
const commandPipe = new Socket({ fd: 0, readable: true, writable: false })
const eventPipe = new Socket({ fd: 1, readable: false, writable: true })
const events = new FrameWriter(eventPipe)
const nodePid = Number(process.argv[3])
const directory = present(process.argv[2], 'the directory')
const openLibrary = (): CLibrary => {
  const library = new CLibrary()
  library.adoptOrphans()
  // This process has inherited the node's open database files, which must not leak to commands.
  new OwnProcess().passOnlyStandardStreams()
  return library
}
const guardian = new Guardian({
  directory,
  // If the node has already died, the parent is another process that adopts orphans. That process must never be killed.
  node: process.ppid === nodePid ? readProcess(nodePid) : undefined,
  journal: new ExecutionJournal(directory),
  start: createCommandStarter((message) => events.write({ kind: 'warning', message }), openLibrary),
  delegated: process.argv[4],
  clock: new SystemClock(),
  send: (event) => events.write(event),
})

async function leave(exitCode: number): Promise<void> {
  await guardian.leave()
  process.exit(exitCode)
}

// A service manager sends TERM to the whole control group, and a closing terminal sends HUP. The node decides how to
// react, and it needs the guardian until it has stopped.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)

readFrames(
  commandPipe,
  commandSchema,
  (command) => guardian.handle(command),
  (error) => {
    process.stderr.write(`${error.message}\n`)
    void leave(1)
  },
)
commandPipe.on('error', () => undefined)
commandPipe.on('close', () => leave(0))
// A node that no longer reads events has closed the command pipe as well.
eventPipe.on('error', () => undefined)

events.write({ kind: 'ready' })
// With `NODE_COMPILE_CACHE` set, Node writes the cache when a process ends normally, which a guardian seldom does. With
// the cache, the next guardian needs 65 MiB instead of 95.
flushCompileCache()
