/** Writes the systemd unit of a node: systemd.unit(5), systemd.service(5), systemd.exec(5). */
import { serviceResultPath } from '../../os/index.ts'
import type { RelaunchCommand } from './program.ts'

export interface SystemdUnitSpec {
  /** `user` for an ordinary account, `system` for root. */
  readonly kind: 'user' | 'system'
  readonly program: RelaunchCommand
  readonly dataDir: string
  /** The `PATH` in which the node and its commands look for programs. */
  readonly searchPath: string
  /** Time between SIGTERM and SIGKILL for commands. A graceful stop of the node can take this long. */
  readonly stopGraceMs: number
  /** The sandbox level. Only a witness, which runs no commands, is sandboxed. `calls` is `full` without file system isolation, which some hosts forbid. */
  readonly hardening: 'none' | 'calls' | 'full'
}

type Settings = Readonly<Record<string, string | number>>

/** Exit codes of `populi up` after which systemd must not restart the node, because it would fail again. `ERRORS` explains them. */
const LASTING_EXIT_CODES = [2, 3, 4, 6]

/** Seconds added to the stop timeout, on top of the commands' grace period, for confirming their exit and releasing leases. */
const STOP_EXTRA_S = 60

/**
 * A script that disables the unit's cgroup controllers after a stop (ADR 0068). A process stuck in a driver keeps the cgroup alive, and
 * systemd cannot restart the node in a cgroup that has controllers enabled for its children. The script takes effect only in the subgroup
 * `.control`, where it runs if the unit uses delegation.
 */
const DISABLE_CONTROLLERS = [
  "file=/sys/fs/cgroup$(sed -n 's|^0::||; s|/[.]control$|/cgroup.subtree_control|p' /proc/self/cgroup | tail -n 1)",
  'if [ -f "$file" ]; then echo -cpu -memory >"$file"; fi',
].join('; ')

const NOTE_RESULT = 'echo "$SERVICE_RESULT" >"$0"'

export function renderSystemdUnit(spec: SystemdUnitSpec): string {
  const isSystem = spec.kind === 'system'
  const change = isSystem ? 'systemctl edit populi' : 'systemctl --user edit populi'
  return [
    `# Written by \`populi service install\`. Put your own changes into \`${change}\`, which keeps them.`,
    section('Unit', {
      Description: 'Populi Mesh node',
      // No restart limit: the cause of a failed start, such as a VPN that is down, may be gone in an hour.
      StartLimitIntervalSec: 0,
      // Skips the unit if the program has been uninstalled.
      ConditionFileIsExecutable: (spec.program.argv[0] ?? '').replaceAll('%', '%%'),
      ...(isSystem && { After: 'network.target', RequiresMountsFor: quoted(spec.dataDir) }),
    }),
    section('Service', { ...service(spec), ...hardening(spec) }),
    section('Install', { WantedBy: isSystem ? 'multi-user.target' : 'default.target' }),
    // Records the data directory for populi to read back. systemd ignores sections that begin with `X-`.
    section('X-Populi', { DataDir: JSON.stringify(spec.dataDir) }),
  ].join('\n')
}

/** Extracts the data directory from a unit file that `renderSystemdUnit` generated. */
export function dataDirOfUnit(text: string): string | undefined {
  const [, json] = /^\[X-Populi\]\nDataDir=(".*")$/m.exec(text) ?? []
  return json === undefined ? undefined : String(JSON.parse(json))
}

function service({ kind, program, dataDir, searchPath, stopGraceMs, hardening }: SystemdUnitSpec): Settings {
  const [file = '', ...args] = [...program.argv, 'up', '--data-dir', dataDir]
  const variables = Object.entries({ ...program.env, PATH: searchPath })
  return {
    Type: 'notify',
    ExecStart: [quoted(file), ...args.map(argument)].join(' '),
    Environment: variables.map(([name, value]) => quoted(`${name}=${value}`)).join(' '),
    // Without `User`, commands under a system unit have no HOME.
    ...(kind === 'system' && { User: 'root' }),
    WorkingDirectory: '~',
    Restart: 'always',
    RestartSec: 5,
    RestartPreventExitStatus: LASTING_EXIT_CODES.join(' '),
    TimeoutStartSec: 900,
    TimeoutStopSec: Math.ceil(stopGraceMs / 1000) + STOP_EXTRA_S,
    WatchdogSec: 60,
    // Use SIGKILL, because a hung node could not run a signal handler.
    WatchdogSignal: 'SIGKILL',
    // Only the node receives SIGTERM, because it stops its commands itself.
    KillMode: 'mixed',
    // An OOM kill of one command must not stop the others.
    OOMPolicy: 'continue',
    // Delegate cgroups, so that the node can enforce CPU and memory limits. A witness (the only hardened unit) runs no commands.
    ...(hardening === 'none' && {
      Delegate: 'cpu memory',
      ExecStopPost: `-/bin/sh -c ${argument(`${DISABLE_CONTROLLERS}; ${NOTE_RESULT}`)} ${argument(serviceResultPath(dataDir))}`,
    }),
  }
}

/** The unit's sandboxing directives. `MemoryDenyWriteExecute` is omitted, because V8 generates machine code at run time. */
function hardening({ kind, hardening, dataDir }: SystemdUnitSpec): Settings {
  if (hardening === 'none') return {}
  const calls: Settings = {
    NoNewPrivileges: 'yes',
    // The node lists the addresses of its machine through AF_NETLINK.
    RestrictAddressFamilies: 'AF_UNIX AF_INET AF_INET6 AF_NETLINK',
    SystemCallArchitectures: 'native',
    SystemCallFilter: '@system-service',
    SystemCallErrorNumber: 'EPERM',
    RestrictNamespaces: 'yes',
    RestrictRealtime: 'yes',
    RestrictSUIDSGID: 'yes',
    LockPersonality: 'yes',
    UMask: '0077',
    ...(kind === 'system' && { CapabilityBoundingSet: '' }),
  }
  if (hardening === 'calls') return calls
  return {
    ...calls,
    PrivateUsers: 'yes',
    ProtectSystem: 'strict',
    // The home folder stays readable, because populi may be installed there.
    ProtectHome: 'read-only',
    ReadWritePaths: quoted(dataDir),
    // Hides the user's keys, and the sockets that could start a process outside the sandbox.
    InaccessiblePaths: '-%h/.ssh -%h/.gnupg -%t/bus -%t/systemd/private',
    PrivateTmp: 'yes',
    PrivateDevices: 'yes',
    ProtectClock: 'yes',
    ProtectControlGroups: 'yes',
    ProtectHostname: 'yes',
    ProtectKernelLogs: 'yes',
    ProtectKernelModules: 'yes',
    ProtectKernelTunables: 'yes',
  }
}

function section(name: string, settings: Settings): string {
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`)
  return `[${name}]\n${lines.join('')}`
}

/** Quotes a word so that systemd reads it literally, including quotes, backslashes and specifiers such as `%h`. */
function quoted(word: string): string {
  const escapes: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '%': '%%', '\n': '\\n' }
  return `"${word.replace(/[\\"%\n]/g, (char) => escapes[char] ?? char)}"`
}

/** Quotes a command argument. Also escapes `$`, because systemd expands variables in arguments (but not in the program's path). */
const argument = (word: string): string => quoted(word).replaceAll('$', () => '$$')
