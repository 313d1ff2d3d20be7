/** Writes the systemd unit of a node: systemd.unit(5), systemd.service(5), systemd.exec(5). */
import type { ProgramCommand } from './program.ts'

export interface UnitSpec {
  /** `user`: a unit of an ordinary account. `system`: a node of root. */
  readonly kind: 'user' | 'system'
  readonly program: ProgramCommand
  readonly dataDir: string
  /** The `PATH` in which the node and its commands look for programs. */
  readonly searchPath: string
  /** Time between TERM and KILL for commands, which the node needs to stop in good order. */
  readonly stopGraceMs: number
  /** A witness runs no commands, so its unit forbids what it does not need. `calls`: the machine allows no private view of the files. */
  readonly hardening: 'none' | 'calls' | 'full'
}

type Settings = Readonly<Record<string, string | number>>

/** Exit codes of `populi up` after which another start would fail in the same way. `ERRORS` tells what they mean. */
const LASTING_EXIT_CODES = [2, 3, 4, 6]

/** Beyond the grace of the commands: for the proof that nothing of them is left, and for returning leases. */
const STOP_EXTRA_S = 60

/**
 * A process that hangs in a driver keeps the control group of the unit alive, and systemd cannot start the next node in a group that
 * passes controllers on (ADR 0068). This script runs in the subgroup `.control` only if the unit delegates.
 */
const DISABLE_CONTROLLERS = [
  "file=/sys/fs/cgroup$(sed -n 's|^0::||; s|/[.]control$|/cgroup.subtree_control|p' /proc/self/cgroup | tail -n 1)",
  'if [ -f "$file" ]; then echo -cpu -memory >"$file"; fi',
].join('; ')

export function unitText(spec: UnitSpec): string {
  const isSystem = spec.kind === 'system'
  const change = isSystem ? 'systemctl edit populi' : 'systemctl --user edit populi'
  return [
    `# Written by \`populi service install\`. Put your own changes into \`${change}\`, which keeps them.`,
    section('Unit', {
      Description: 'Populi Mesh node',
      // A node that cannot start now, for example because its VPN is off, may be able to in an hour.
      StartLimitIntervalSec: 0,
      // After the program was removed, the unit does nothing.
      ConditionFileIsExecutable: (spec.program.argv[0] ?? '').replaceAll('%', '%%'),
      ...(isSystem && { After: 'network.target', RequiresMountsFor: quoted(spec.dataDir) }),
    }),
    section('Service', { ...service(spec), ...hardening(spec) }),
    section('Install', { WantedBy: isSystem ? 'multi-user.target' : 'default.target' }),
    // systemd ignores sections whose names begin with `X-`.
    section('X-Populi', { DataDir: JSON.stringify(spec.dataDir) }),
  ].join('\n')
}

/** The data directory in a text of `unitText`. */
export function dataDirOf(text: string): string | undefined {
  const [, json] = /^\[X-Populi\]\nDataDir=(".*")$/m.exec(text) ?? []
  return json === undefined ? undefined : String(JSON.parse(json))
}

function service({ kind, program, dataDir, searchPath, stopGraceMs, hardening }: UnitSpec): Settings {
  const [file = '', ...args] = [...program.argv, 'up', '--data-dir', dataDir]
  const variables = Object.entries({ ...program.env, PATH: searchPath })
  return {
    Type: 'notify',
    ExecStart: [quoted(file), ...args.map(argument)].join(' '),
    Environment: variables.map(([name, value]) => quoted(`${name}=${value}`)).join(' '),
    // Without it, the commands of a system unit have no HOME.
    ...(kind === 'system' && { User: 'root' }),
    WorkingDirectory: '~',
    Restart: 'always',
    RestartSec: 5,
    RestartPreventExitStatus: LASTING_EXIT_CODES.join(' '),
    TimeoutStartSec: 900,
    TimeoutStopSec: Math.ceil(stopGraceMs / 1000) + STOP_EXTRA_S,
    WatchdogSec: 60,
    // A process that stands still cannot react to a gentler signal.
    WatchdogSignal: 'SIGKILL',
    // Only the node gets TERM, and ends its commands itself.
    KillMode: 'mixed',
    // A command that takes too much memory does not end the others.
    OOMPolicy: 'continue',
    // The node makes control groups for commands with limits. A witness runs no commands.
    ...(hardening === 'none' && {
      Delegate: 'cpu memory',
      ExecStopPost: `-/bin/sh -c ${argument(DISABLE_CONTROLLERS)}`,
    }),
  }
}

/** V8 writes machine code at run time, so `MemoryDenyWriteExecute` is missing. */
function hardening({ kind, hardening, dataDir }: UnitSpec): Settings {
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
    // The program itself may lie in the home folder.
    ProtectHome: 'read-only',
    ReadWritePaths: quoted(dataDir),
    // Keys of the person, and sockets through which a process could start another one outside.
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

/** A word in which nothing has a meaning for systemd: no quote, no escape and no specifier such as `%h`. */
function quoted(word: string): string {
  const escapes: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '%': '%%', '\n': '\\n' }
  return `"${word.replace(/[\\"%\n]/g, (char) => escapes[char] ?? char)}"`
}

/** In arguments, unlike in the path of the program, systemd also replaces variables such as `$HOME`. */
const argument = (word: string): string => quoted(word).replaceAll('$', () => '$$')
