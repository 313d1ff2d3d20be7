/** `populi ssh --stdio`, the `ProxyCommand` of ssh: joins standard input and output to an `sshd` that runs as a task. */

import { spawnSync } from 'node:child_process'
import { addAbortSignal, Readable, setDefaultHighWaterMark } from 'node:stream'
import { CodedError, KiB, MiB, namesCutOffNode, type TaskId, tryOrUndefined } from '../../../base/index.ts'
import { type Cli, exitCodeOfTask, locateRunningTask } from '../../../cli/index.ts'
import { findTaskFailureHint, formatTaskEndClause } from '../../../cli/render/index.ts'
import type { RunEvent, RunRequest, TaskView } from '../../../node/control/index.ts'
import { saveAccount } from './config.ts'
import { ensureKey, HOST_SUFFIX } from './keys.ts'
import { buildServerScript, EXIT_NO_SERVER, EXIT_OTHER_ACCOUNT } from './server-script.ts'

/**
 * During a copy, ssh writes a packet for each 32 KiB that it sends, and a window update for each 96 KiB that it gets. Each write would
 * become a message through four processes, so input gathers for a moment after that much has passed. `bufferBytes` is the window of ssh.
 */
const COPY = { afterBytes: 16 * KiB, gatherMs: 8, bufferBytes: 2 * MiB }

/** How long the end of the input may take to reach the node after SIGTERM. */
const LEAVE_TIMEOUT_MS = 5000

/** Finds a machine, or else a running task, and saves its account for ssh. @throws CodedError `task.no_such_node`, `task.not_running` */
export async function locateHost(cli: Cli, name: string) {
  const nodes = await cli.client.nodes()
  const machine = nodes.find(({ nodeId }) => nodeId === name.toLowerCase())
  const refuse = (thrown: unknown): never => {
    const isUnknown = thrown instanceof CodedError && thrown.exitCode < 4
    throw isUnknown ? new CodedError('ssh.no_host', { name }, { cause: thrown }) : thrown
  }
  const named = machine ? undefined : await cli.findTask(name, 'read').catch(refuse)
  const place: Pick<RunRequest, 'on' | 'inside'> = named
    ? await locateRunningTask(cli, named.taskId).catch(refuse)
    : { on: machine?.nodeId }
  const account = nodes.find(({ nodeId }) => nodeId === place.on)?.account
  tryOrUndefined(() => saveAccount(cli.dataDir, name, account, machine !== undefined))
  return { place, account, named }
}

/** scp sends `HOST:~/file` as `file`, since it expects a session to start at home. So only its command line tells the two apart. */
function isScpWithHomePath({ io }: Cli): boolean {
  const script = 'ps -ww -o args= -p $(ps -o ppid= -p $0)'
  const { stdout } = spawnSync('sh', ['-c', script, `${process.ppid}`], { encoding: 'utf8', env: io.env })
  return /^(\S*\/)?scp .*\S:~(\/|\s)/.test(stdout)
}

/** @returns the exit code. @throws CodedError */
export async function serveConnection(cli: Cli, user: string, name: string): Promise<number> {
  const { client, io, dataDir } = cli
  const { place, named } = await locateHost(cli, name)
  // Only this step is part of every connection, whichever program has started ssh.
  if (named) await cli.announce(named)
  const [identity, host] = [
    await ensureKey(dataDir, 'identity'),
    await ensureKey(dataDir, name.toLowerCase() + HOST_SUFFIX),
  ]
  const task = place.inside
    ? { name: name.toLowerCase(), execution: place.inside, startsAtHome: isScpWithHomePath(cli) }
    : undefined
  let [isPassing, isRunning, isClosed, errors] = [false, false, false, '']
  let passedBytes = 0
  const terminated = new AbortController()
  setDefaultHighWaterMark(false, COPY.bufferBytes)
  async function* input(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(`${user}\n${identity.known}\n${host.secret.replaceAll('\n', '\\n')}\n`)
    for await (const piece of readUntil(io.stdin, terminated.signal)) {
      const isCopying = passedBytes + piece.length >= COPY.afterBytes
      passedBytes = 0
      yield piece
      if (isCopying) await io.pause(COPY.gatherMs)
    }
    isClosed = true
  }
  const left = new AbortController()
  let result: TaskView | undefined
  /** ssh closes the input when it ends. The task stays for as long as something runs that was started in the background. */
  const pass = async (id: TaskId): Promise<void> => {
    isPassing = true
    await client.input(id, input())
    if (!isClosed) return
    if (isRunning) await client.leave(id).catch(() => undefined)
    left.abort()
  }
  const report = async (event: RunEvent): Promise<void> => {
    if (event.type === 'state') isRunning = event.state === 'running'
    if (event.type === 'state' && !isPassing) pass(event.taskId).catch(() => undefined)
    if (event.type === 'state' && event.detail && namesCutOffNode(event.detail)) await cli.tell(event.detail)
    if (event.type === 'result') result = event.task
    if (event.type !== 'output') return
    passedBytes += event.chunk.length
    if (event.stream === 'stdout') await io.stdout.write(event.chunk).catch(() => undefined)
    else errors = (errors + Buffer.from(event.chunk)).slice(-1000)
  }
  // Ctrl-C and a closed window are meant for ssh, which may go on in the background.
  io.onInterrupt((signal) => {
    if (signal !== 'SIGTERM') return
    // paramiko ends every connection like this, and programs in the background must survive that.
    terminated.abort()
    void io.pause(isRunning ? LEAVE_TIMEOUT_MS : 0).then(() => left.abort())
  })
  const request = {
    ...place,
    argv: ['sh', '-c', 'eval "$START_SSHD"'],
    env: { START_SSHD: buildServerScript(task) },
    name: 'ssh',
    fallback: 'none' as const,
  }
  await client
    .run(
      {
        ...request,
        cwd: undefined,
        timeoutMs: undefined,
        input: true,
        isConnection: true,
        unmaskedStdout: true,
      },
      report,
      left.signal,
    )
    .catch((thrown: unknown) => {
      if (!left.signal.aborted) throw thrown
    })
  return result === undefined ? 0 : explain(cli, result, name, errors.trim())
}

/** Each piece has all that has gathered, although a stream yields one buffer at a time. */
export async function* readUntil(
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  try {
    if (!(source instanceof Readable)) return yield* source
    for await (const piece of addAbortSignal(signal, source))
      yield source.readableLength > 0 ? Buffer.concat([piece, source.read(source.readableLength)]) : piece
  } catch (thrown) {
    if (!signal.aborted) throw thrown
  }
}

async function explain(cli: Cli, task: TaskView, name: string, errors: string): Promise<number> {
  if (task.exitCode === EXIT_NO_SERVER) throw new CodedError('ssh.no_server', { name })
  if (task.exitCode === EXIT_OTHER_ACCOUNT)
    throw new CodedError('ssh.other_account', { name, account: `${errors.split(' ').at(-1)}` })
  if (/^chown\(\/dev\/pts\//m.test(errors)) throw new CodedError('ssh.no_terminal', { name })
  const hint = findTaskFailureHint(task, undefined)
  const lines = [
    errors,
    task.state !== 'completed' && `task ${formatTaskEndClause(task)}`,
    hint && `hint: ${hint}`,
  ]
  for (const line of lines.flatMap((one) => (one ? one.split(/\r?\n/) : []))) await cli.tell(line)
  return exitCodeOfTask(task)
}
