/**
 * Does the setup that bubblewrap cannot do itself, and then execs bubblewrap.
 *
 * Usage: node sandbox-main.ts PLAN ARGUMENT..., with a `SandboxLaunchPlan` as JSON, and the guest's variables encoded by `wrapVariables`.
 */

import { readFileSync, realpathSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { findDesktopSocket, removeTerminalGroup } from '../../../os/index.ts'
import { CurrentProcessSyscalls } from '../../../os/native/index.ts'
import { mountOptions } from '../core/mounts.ts'
import { buildKeyringSeccompFilter } from '../core/system-calls.ts'
import { GUEST_HOME, unwrapVariables } from '../core/variables.ts'
import { completeSandboxMounts, type SandboxLaunchPlan } from './launch-plan.ts'
import { buildGuestResolvConf, buildNsenterOptions, createGuestNetwork } from './network.ts'
import { readIfAccessible } from './private-paths.ts'

/** The exit code that shells use for a program that cannot be executed. */
const EXIT_NOT_STARTED = 126

function refuse(cause: string): void {
  writeSync(2, `populi: the sandbox was not started: ${cause}\n`)
  process.exitCode = EXIT_NOT_STARTED
}

function becomeBubblewrap([json = '', ...rest]: readonly string[]): void {
  const plan: SandboxLaunchPlan = JSON.parse(json)
  const { bwrap, network } = plan
  // This comes before Landlock, under which setuid programs gain no rights.
  const mounts = completeSandboxMounts(plan, (line) => writeSync(2, `populi: ${line}\n`))
  const own = new CurrentProcessSyscalls()
  // Each network namespace has its own abstract sockets.
  const exposed = network !== undefined || own.scopeAbstractSockets() ? undefined : findDesktopSocket()
  if (exposed !== undefined)
    return refuse(`this kernel cannot keep a guest from the desktop's socket ${exposed}`)
  const filter = buildKeyringSeccompFilter(process.arch)
  if (filter === undefined) return refuse(`there is no seccomp filter for the processor ${process.arch}`)
  own.passOnlyStandardStreams()
  const launcher: readonly [string, ...string[]] =
    network === undefined ? [bwrap] : launchInNetwork(own, bwrap, network)
  const edited = [
    ...(network ? editedFileOptions(own, '/etc/resolv.conf', buildGuestResolvConf) : []),
    ...(plan.isConnection
      ? [
          ...editedFileOptions(own, '/etc/group', removeTerminalGroup),
          ...editedFileOptions(own, '/etc/passwd', moveHome),
        ]
      : []),
  ]
  const { options, outside } = unwrapVariables(process.env)
  const unlisted = own.memoryFile(Buffer.from(options.map((option) => `${option}\0`).join('')))
  const files = ['--args', String(unlisted), '--seccomp', String(own.memoryFile(filter))]
  // Make bubblewrap ignore the signals sent to the whole process group. Otherwise it would die, and the command's exit code would be lost.
  for (const name of ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const) own.ignore(constants.signals[name])
  own.exec([...launcher, ...files, ...mountOptions(mounts), ...edited, ...rest], outside)
}

function launchInNetwork(
  own: CurrentProcessSyscalls,
  bwrap: string,
  network: NonNullable<SandboxLaunchPlan['network']>,
): readonly [string, ...string[]] {
  if (network.pid !== undefined) return [network.nsenter, ...buildNsenterOptions(network.pid), bwrap]
  const { pid, keepAlive } = createGuestNetwork(own, bwrap, network.slirp4netns)
  own.passOnlyStandardStreams(keepAlive)
  return [network.nsenter, ...buildNsenterOptions(pid), bwrap, '--sync-fd', String(keepAlive)]
}

/** `sshd` enters the home folder that this file names, which a guest cannot see. */
const moveHome = (passwd: string): string =>
  passwd.replace(
    new RegExp(`^([^:]*:[^:]*:${process.getuid?.()}:[^:]*:[^:]*:)[^:]*`, 'gm'),
    `$1${GUEST_HOME}`,
  )

const editedFileOptions = (
  own: CurrentProcessSyscalls,
  file: string,
  edit: (text: string) => string,
): readonly string[] =>
  readIfAccessible(() => {
    const path = realpathSync(file)
    const text = edit(readFileSync(path, 'utf8'))
    return ['--ro-bind-data', String(own.memoryFile(Buffer.from(text))), path]
  })

// This keeps the debugger closed. With `--disable-sigusr1`, the guest's command would inherit the signal as blocked.
process.on('SIGUSR1', () => undefined)
try {
  becomeBubblewrap(process.argv.slice(2))
} catch (thrown) {
  refuse(thrown instanceof Error ? thrown.message : String(thrown))
}
