/** The network namespace of a guest's task. slirp4netns connects it to every address but those of the machine's loopback (ADR 0087). */

import { spawn } from 'node:child_process'
import { closeSync, readFileSync, readSync } from 'node:fs'
import { Socket } from 'node:net'
import { CodedError, LIMITS } from '../../../base/index.ts'
import { NODE_FLAGS } from '../../../os/index.ts'
import type { CurrentProcessSyscalls } from '../../../os/native/index.ts'

export interface NetworkPrograms {
  readonly slirp4netns: string
  readonly nsenter: string
}

/** The options of `nsenter` for the network of a process. Its user namespace grants the right to enter. */
export const buildNsenterOptions = (pid: number): readonly string[] => [
  `--target=${pid}`,
  '--user',
  '--net',
  '--preserve-credentials',
  '--',
]

/** Replaces the name servers, which are often on loopback, with the DNS relay of slirp4netns. */
export const buildGuestResolvConf = (ofHost: string): string =>
  `nameserver 10.0.2.3\n${ofHost.replace(/^\s*nameserver\b.*\n?/gm, '')}`

/** Creates a network namespace. @returns a process in it, and a file descriptor whose closing ends that process and slirp4netns. */
export function createGuestNetwork(
  own: CurrentProcessSyscalls,
  bwrap: string,
  slirp4netns: string,
): { readonly pid: number; readonly keepAlive: number } {
  const [untilClosed, keepAlive] = own.pipe()
  const startUntilReady = (program: string, args: readonly string[]): string => {
    const [ready, signalReady] = own.pipe()
    const [errors, writeErrors] = own.pipe()
    // Detached, so that the network outlasts the TERM or INT after which the command saves its work.
    spawn(program, args, { detached: true, stdio: [untilClosed, 'ignore', writeErrors, signalReady] }).unref()
    for (const file of [signalReady, writeErrors]) closeSync(file)
    const answer = Buffer.alloc(32)
    const length = readSync(ready, answer)
    if (length === 0)
      throw new CodedError('guest.no_sandbox', {
        reason: readFileSync(errors, 'utf8').trim() || `${program} has failed`,
      })
    return answer.toString('utf8', 0, length)
  }
  const holder = ['/bin/sh', '-c', 'echo $$ >&3; read -r _']
  const pid = Number(
    startUntilReady(bwrap, ['--unshare-user', '--unshare-net', '--ro-bind', '/', '/', ...holder]),
  )
  const options = [
    '--configure',
    '--mtu=65520',
    '--disable-host-loopback',
    '--enable-seccomp',
    '--exit-fd=0',
    '--ready-fd=3',
  ]
  // Nobody reads the errors of slirp4netns once it is ready, and a later warning must not kill it.
  startUntilReady('/bin/sh', [
    '-c',
    'trap "" PIPE; exec "$@"',
    'sh',
    slirp4netns,
    ...options,
    String(pid),
    'tap0',
  ])
  return { pid, keepAlive }
}

/** Passes a connected socket to the parent process. The socket is paused, so that a server's greeting stays in it. */
const CONNECT_SCRIPT = `const dial = ([host, ...rest]) => {
  const socket = net.connect({ host, port: Number(process.argv[1]) }).pause()
  socket.on('connect', () => process.send('', socket, () => process.exit()))
  socket.on('error', () => (rest.length > 0 ? dial(rest) : process.exit()))
}
dial(['127.0.0.1', '::1'])`

/** Connects to a loopback port in the network of a process. A child does that, because a process with threads cannot enter a user namespace. */
export function connectInNetworkOf(nsenter: string, pid: number, port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    spawn(
      nsenter,
      [...buildNsenterOptions(pid), process.execPath, ...NODE_FLAGS, '-e', CONNECT_SCRIPT, String(port)],
      {
        env: {},
        cwd: '/',
        stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
        timeout: LIMITS.sandboxTrialMsMax,
      },
    )
      .on('message', (_, socket) => {
        if (!(socket instanceof Socket)) return
        socket.allowHalfOpen = true
        resolve(socket.setNoDelay())
      })
      .on('error', () => resolve(undefined))
      .on('close', () => resolve(undefined))
  })
}
