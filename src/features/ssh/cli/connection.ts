/** `populi ssh --stdio`, the `ProxyCommand` of ssh: joins standard input and output to an `sshd` that runs as a task. */

import { setDefaultHighWaterMark } from 'node:stream'
import { CodedError, KiB, LOGIN_SHELL_SCRIPT, MiB, quoteForShell, type TaskId } from '../../../base/index.ts'
import { type Cli, exitCodeOfTask, locateRunningTask } from '../../../cli/index.ts'
import { findTaskFailureHint, formatTaskEndClause } from '../../../cli/render/index.ts'
import type { RunEvent, TaskView } from '../../../node/control/index.ts'
import { ensureKey, HOST_SUFFIX } from './keys.ts'

const EXIT_NO_SERVER = 90
const EXIT_OTHER_ACCOUNT = 91

/**
 * During a copy, ssh writes a packet for each 32 KiB that it sends, and a window update for each 96 KiB that it gets. Each write would
 * become a message through four processes, so input gathers for a moment after that much has passed. `bufferBytes` is the window of ssh.
 */
const COPY = { afterBytes: 16 * KiB, gatherMs: 8, bufferBytes: 2 * MiB }

/**
 * Reads the user and both keys from its first lines of input. `sshd` gives a session new variables and the home folder, so the script
 * `session` restores those of the task. It is in memory, because they may be secrets. The exit code of `sshd`
 * only says how the client has left.
 */
const SERVER = `
sshd=$(PATH=$PATH:/usr/sbin:/sbin command -v sshd) || exit ${EXIT_NO_SERVER}
read -r user && read -r client && read -r key || exit 0
[ "$user" = "$(id -un)" ] || { echo "the account is $(id -un)" >&2; exit ${EXIT_OTHER_ACCOUNT}; }
folder=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) || exit
trap 'rm -r "$folder"' EXIT
trap exit HUP INT TERM
(
  umask 077
  printf %b "$key" >"$folder/key"
  echo "$client" >"$folder/client"
  unset START_SSHD SSH_AUTH_SOCK SSH_CLIENT SSH_CONNECTION SSH_ORIGINAL_COMMAND SSH_TTY TERM DISPLAY
  export SHLVL=1 PWD
  export -p
  echo 'cd "$PWD"; [ "\${SSH_ORIGINAL_COMMAND+given}" ] || {'
  echo ${quoteForShell([LOGIN_SHELL_SCRIPT])}
  echo '}'
  echo 'set -- "$SSH_ORIGINAL_COMMAND"; unset SSH_ORIGINAL_COMMAND; exec "$SHELL" -c "$1"'
) >"$folder/session"
for sftp in /usr/lib/openssh /usr/libexec/openssh /usr/lib/ssh /usr/libexec/ssh; do [ -x $sftp/sftp-server ] && break; done
pam=
if [ "$user" = root ]; then mkdir -p /run/sshd; grep -qs '^root:!' /etc/shadow && pam=-oUsePAM=yes; fi
"$sshd" -ie -f /dev/null -h "$folder/key" -o "AuthorizedKeysFile $folder/client" -o "ForceCommand exec sh $folder/session" \\
  -o "Subsystem sftp $sftp/sftp-server" $pam -o AuthenticationMethods=publickey -o StrictModes=no -o LogLevel=FATAL \\
  -o PrintMotd=no -o PrintLastLog=no -o 'AcceptEnv LANG LC_*' -o X11Forwarding=yes -o ClientAliveInterval=1200
exit 0`

/** A machine, or else a running task. @throws CodedError `task.no_such_node`, `task.not_running` */
export async function locateHost(cli: Cli, name: string) {
  const nodes = await cli.client.nodes()
  const machine = nodes.find(({ nodeId }) => nodeId === name.toLowerCase())
  const place = machine
    ? { on: machine.nodeId }
    : await locateRunningTask(cli, name).catch((thrown: unknown) => {
        const isUnknown = thrown instanceof CodedError && thrown.exitCode < 4
        throw isUnknown ? new CodedError('ssh.no_host', { name }, { cause: thrown }) : thrown
      })
  return { place, account: nodes.find(({ nodeId }) => nodeId === place.on)?.account }
}

/** @returns the exit code. @throws CodedError */
export async function serveConnection(cli: Cli, user: string, name: string): Promise<number> {
  const { client, io, dataDir } = cli
  const { place } = await locateHost(cli, name)
  const [identity, host] = [
    await ensureKey(dataDir, 'identity'),
    await ensureKey(dataDir, name.toLowerCase() + HOST_SUFFIX),
  ]
  let [isPassing, isRunning, isClosed, errors] = [false, false, false, '']
  let passedBytes = 0
  setDefaultHighWaterMark(false, COPY.bufferBytes)
  async function* input(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(`${user}\n${identity.known}\n${host.secret.replaceAll('\n', '\\n')}\n`)
    for await (const piece of io.stdin) {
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
  const pass = async (task: TaskId): Promise<void> => {
    isPassing = true
    await client.input(task, input())
    if (!isClosed) return
    if (isRunning) await client.leave(task).catch(() => undefined)
    left.abort()
  }
  const report = async (event: RunEvent): Promise<void> => {
    if (event.type === 'state') isRunning = event.state === 'running'
    if (event.type === 'state' && !isPassing) pass(event.taskId).catch(() => undefined)
    if (event.type === 'result') result = event.task
    if (event.type !== 'output') return
    passedBytes += event.chunk.length
    if (event.stream === 'stdout') await io.stdout.write(event.chunk).catch(() => undefined)
    else errors = (errors + Buffer.from(event.chunk)).slice(-1000)
  }
  // Ctrl-C and a closed window are meant for ssh, which may go on in the background.
  io.onInterrupt((signal) => signal === 'SIGTERM' && left.abort())
  const request = {
    ...place,
    argv: ['sh', '-c', 'eval "$START_SSHD"'],
    env: { START_SSHD: SERVER },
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

async function explain(cli: Cli, task: TaskView, name: string, errors: string): Promise<number> {
  if (task.exitCode === EXIT_NO_SERVER) throw new CodedError('ssh.no_server', { name })
  if (task.exitCode === EXIT_OTHER_ACCOUNT)
    throw new CodedError('ssh.other_account', { name, account: `${errors.split(' ').at(-1)}` })
  const hint = findTaskFailureHint(task, undefined)
  const lines = [
    errors,
    task.state !== 'completed' && `task ${formatTaskEndClause(task)}`,
    hint && `hint: ${hint}`,
  ]
  for (const line of lines.flatMap((one) => (one ? one.split(/\r?\n/) : []))) await cli.tell(line)
  return exitCodeOfTask(task)
}
