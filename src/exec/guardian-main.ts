/**
 * The guardian process. Each run of a node starts one, writes commands to its stdin and reads events from its stdout. It is kept small
 * so that it still works when the node does not: it holds the process groups, their deadlines and a clock. When the pipe closes, it
 * ends the attached commands, and waits on a socket for the next node as long as it has others (ADR 0102).
 *
 * Usage: node guardian-main.ts DIRECTORY NODE_PID [DELEGATED_GROUP [--user|--system SERVICE]], with `POPULI_EXECUTION_OWNER` in the environment.
 */

import { existsSync, rmSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { createServer, type Server, Socket } from 'node:net'
import { present, SystemClock, tryOrUndefined } from '../base/index.ts'
import { readProcess } from '../os/index.ts'
import { CLibrary, CurrentProcessSyscalls } from '../os/native/index.ts'
import { createCommandStarter } from './command-starter.ts'
import { FrameWriter, readFrames } from './frames.ts'
import { Guardian } from './guardian.ts'
import { guardianSocketPath, withShortSocketPath } from './guardian-socket.ts'
import { ExecutionJournal } from './journal.ts'
import { commandSchema, GUARDIAN_PROTOCOL_VERSION, type GuardianEvent } from './protocol.ts'

const SOCKET_POLL_MS = 1000
const SERVICE_POLL_MS = 2000

/** Writes events to the node; `undefined` while no node is connected. */
let events: FrameWriter | undefined
let server: Server | undefined
let isShuttingDown = false
const send = (event: GuardianEvent): void => events?.write(event)

// Avoids `process.stdout`, whose writes can block on some systems. A hung node would then keep the guardian from enforcing deadlines.
const eventPipe = new Socket({ fd: 1, readable: false, writable: true }).on('error', () => undefined)
events = new FrameWriter(eventPipe)

const delegated = process.argv[4] || undefined
const service = process.argv.slice(5)
const nodePid = Number(process.argv[3])
const directory = present(process.argv[2], 'the directory')
const socketPath = guardianSocketPath(directory, present(readProcess(process.pid), 'this process'))
const openLibrary = (): CLibrary => {
  const library = new CLibrary()
  library.adoptOrphans()
  // This process has inherited the node's open database files, which must not leak to commands.
  new CurrentProcessSyscalls().passOnlyStandardStreams()
  return library
}
const guardian = new Guardian({
  directory,
  // Check that the parent is still the node. If the node has died, another process has adopted the guardian and must never be killed.
  node: process.ppid === nodePid ? readProcess(nodePid) : undefined,
  journal: new ExecutionJournal(directory),
  start: createCommandStarter((message) => send({ kind: 'warning', message }), openLibrary),
  delegated,
  clock: new SystemClock(),
  send,
  listen,
})

function exit(): never {
  tryOrUndefined(() => rmSync(socketPath))
  process.exit()
}

function shutDown(): void {
  isShuttingDown = true
  void guardian.shutDown().then(exit)
}

/** Handles the messages of one node process until it disconnects. */
async function serve(commands: Socket, to: Socket): Promise<void> {
  if (commands.destroyed) return
  events = new FrameWriter(to)
  readFrames(
    commands,
    commandSchema,
    (command) => {
      if (command.kind === 'shut-down') return shutDown()
      guardian.handle(command)
      // After a node restart, exit once idle: the restarted node runs new commands under a new guardian.
      if (to !== eventPipe && guardian.isIdle) exit()
    },
    (error) => {
      process.stderr.write(`${error.message}\n`)
      process.exitCode = 1
      commands.destroy()
    },
  )
  guardian.reportSurvivors()
  send({ kind: 'ready', protocol: GUARDIAN_PROTOCOL_VERSION, ...(delegated && { delegated }) })
  await new Promise((resolve) => commands.on('error', () => undefined).on('close', resolve))
  events = undefined
  if (isShuttingDown) return
  await guardian.onNodeGone(existsSync(socketPath))
  if (!guardian.hasSurvivors) exit()
}

/** When a service is stopped between a crash and its restart, systemd has no node to signal, and runs no stop command. */
async function watchService(): Promise<void> {
  const isStopped = events === undefined && (await guardian.isServiceStopped(service))
  if (isStopped && events === undefined) shutDown()
  else setTimeout(watchService, SERVICE_POLL_MS)
}

function listen(): void {
  if (server !== undefined) return
  const warn = (error: unknown): void => {
    server = undefined
    send({
      kind: 'warning',
      message: `tasks will end with this node, because the guardian has no socket: ${error}`,
    })
  }
  // Serve connections one at a time, so that all messages of the previous node process are handled first.
  server = createServer((socket) => {
    socket.on('error', () => undefined)
    serving = serving.then(() => serve(socket, socket))
  }).on('error', warn)
  try {
    withShortSocketPath(socketPath, (path) => server?.listen(path))
  } catch (thrown) {
    warn(thrown)
  }
}

// Ignore signals while the node runs, because it needs the guardian until it has stopped. A service manager sends SIGTERM to the whole
// cgroup, and a closing terminal sends SIGHUP.
for (const signal of ['SIGINT', 'SIGHUP'] as const) process.on(signal, () => undefined)
process.on('SIGTERM', () => events ?? shutDown())
process.stderr.on('error', () => undefined)

let serving = serve(new Socket({ fd: 0, readable: true, writable: false }), eventPipe).then(() => {
  if (service.length > 0) void watchService()
  // Exit when idle, or when the socket file is gone (as when the data directory was deleted), because no node could reconnect.
  setInterval(() => {
    if (guardian.isIdle) exit()
    if (events === undefined && !existsSync(socketPath)) shutDown()
  }, SOCKET_POLL_MS)
})

// Write the compile cache now: Node.js does so only on a normal exit, which is rare here. It cuts the next guardian's memory from 95 to 65 MiB.
flushCompileCache()
