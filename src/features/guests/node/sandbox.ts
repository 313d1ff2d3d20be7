/** Wraps a command so that it runs under bubblewrap, and tests whether the sandbox works on this machine. */

import { execFile, spawnSync } from 'node:child_process'
import { accessSync, constants, existsSync } from 'node:fs'
import { delimiter, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BUBBLEWRAP_HINTS, CodedError, isAtOrBelow, LIMITS, type Reason } from '../../../base/index.ts'
import type { ExecutionSpec } from '../../../exec/index.ts'
import { renumberCudaDevices } from '../../../node/index.ts'
import { findNvidiaDeviceNodes } from '../../../os/index.ts'
import type { SandboxBindMount } from '../core/mounts.ts'
import { GUEST_DEFAULT_ENV, GUEST_HOME, wrapVariables } from '../core/variables.ts'
import type { SandboxLaunchPlan } from './launch-plan.ts'
import { buildHostMounts, resolveBindMounts } from './machine-view.ts'
import type { NetworkPrograms } from './network.ts'

/** The sandbox's launcher script: a `.ts` file in the repository, a `.js` file in the published package. */
const PROGRAM = fileURLToPath(new URL(`./sandbox-main${import.meta.url.slice(-3)}`, import.meta.url))

/**
 * `--new-session` would take the command out of reach of the guardian's
 * TERM. It is not needed against TIOCSTI either, because the command's only terminal is its own.
 */
const NAMESPACES = [
  '--unshare-user',
  '--unshare-pid',
  '--unshare-ipc',
  '--unshare-cgroup-try',
  '--cap-drop',
  'ALL',
]
/** Forbids nested user namespaces (bubblewrap 0.8+). Older versions are safe too, because a nested namespace cannot remove the mounts. */
const NO_NESTING = '--disable-userns'

const FIND_PROGRAM = `command -v "$1" >/dev/null && exec "$@"
printf 'populi: %s was not found. A guest sees its own folder and the programs of the system, and none in a home folder of this machine.\\n' "$1" >&2
exit 127`

export interface SandboxBlocker {
  readonly reason: Reason
  readonly cause: string
  readonly hint: string
}

/** A node that runs as root cannot sandbox guests: even without capabilities, root can escape by changing kernel settings. */
const AS_ROOT: SandboxBlocker = {
  reason: 'sandbox_refused',
  cause: 'its node runs as root, which no sandbox can hold',
  hint: 'run the node under an ordinary account',
}

const MISSING: SandboxBlocker = {
  reason: 'sandbox_missing',
  cause: 'bubblewrap is not installed',
  hint: BUBBLEWRAP_HINTS.install,
}

const TUN_DEVICE = '/dev/net/tun'

export interface SandboxRestrictions extends Pick<SandboxLaunchPlan, 'network'> {
  readonly hidesPrivateFiles?: boolean
}

type Command = Pick<ExecutionSpec, 'argv' | 'cwd' | 'env' | 'defaultEnv' | 'folders' | 'lingers'>
type Confined = Pick<ExecutionSpec, 'argv' | 'cwd' | 'env' | 'defaultEnv' | 'isIsolated'>

export class Sandbox {
  private readonly dataDir: string
  private readonly searchPath: string
  private readonly isRoot: boolean
  private known: { readonly bwrap: string; readonly options: readonly string[] } | undefined

  /** @param searchPath the folders to search for bubblewrap, as in `PATH`. */
  constructor(dataDir: string, searchPath: string, isRoot: boolean) {
    this.isRoot = isRoot
    this.dataDir = dataDir
    this.searchPath = searchPath
  }

  /** Returns a blocker that can be detected without starting the sandbox. */
  plainBlocker(): SandboxBlocker | undefined {
    if (this.isRoot) return AS_ROOT
    return this.find() === undefined ? MISSING : undefined
  }

  /** The programs that give a guest a network of its own, or why this machine cannot do that. */
  findNetworkPrograms(): NetworkPrograms | Omit<SandboxBlocker, 'reason'> {
    const [slirp4netns, nsenter] = [this.find('slirp4netns'), this.find('nsenter')]
    if (slirp4netns === undefined || nsenter === undefined) {
      const name = slirp4netns === undefined ? 'slirp4netns' : 'util-linux'
      return {
        cause: `${name} is not installed`,
        hint: `install it, such as with \`sudo apt install ${name}\``,
      }
    }
    try {
      accessSync(TUN_DEVICE, constants.R_OK | constants.W_OK)
      return { slirp4netns, nsenter }
    } catch {
      return {
        cause: `the account of the node cannot open ${TUN_DEVICE}`,
        hint: `type \`sudo modprobe tun; sudo chmod 666 ${TUN_DEVICE}\``,
      }
    }
  }

  /**
   * @param home the folder of the machine that becomes the guest's home folder.
   * @param gpus the uuids of the NVIDIA GPUs that the command may use.
   * @param deviceFiles the files of its AMD GPUs.
   * @throws CodedError `guest.no_sandbox`, `guest.folder_hidden`
   */
  around(
    command: Command,
    home: string | undefined,
    gpus: readonly string[],
    deviceFiles: readonly string[] = [],
    { network, hidesPrivateFiles }: SandboxRestrictions = {},
  ): Confined {
    const bwrap = this.find()
    if (bwrap === undefined) throw new CodedError('guest.no_sandbox', { reason: MISSING.cause })
    const pathsOf = (kind: 'named' | 'readOnly' | 'writable'): readonly string[] =>
      (command.folders ?? []).flatMap(({ path, isNamedPath, isReadOnly }) =>
        kind === (isNamedPath ? 'named' : isReadOnly ? 'readOnly' : 'writable') ? path : [],
      )
    const nodes = findNvidiaDeviceNodes(gpus)
    const homes: readonly SandboxBindMount[] = home === undefined ? [] : [{ real: home, path: GUEST_HOME }]
    const shown = buildHostMounts(this.dataDir, [...pathsOf('named'), ...pathsOf('readOnly')])
    const own = [...homes, ...resolveBindMounts(pathsOf('writable'))]
    const aliases = listAliases(command, [...shown.readOnly, ...own])
    const view = { ...shown, writable: [...own, ...aliases], devices: deviceFiles }
    const cwd = resolve(GUEST_HOME, command.cwd ?? '.')
    const isShown = [...view.readOnly, ...view.writable].some(({ path }) => isAtOrBelow(cwd, path))
    if (!isShown && !['/', '/tmp'].includes(cwd)) throw new CodedError('guest.folder_hidden', { path: cwd })
    const SHELL = existsSync('/bin/bash') ? '/bin/bash' : '/bin/sh'
    const env = { ...GUEST_DEFAULT_ENV, SHELL, ...command.defaultEnv, ...command.env }
    // A shell drops variables whose names are not identifiers, so the shell wrapper is skipped if there are any.
    const finder = Object.keys(env).every((name) => /^[A-Za-z_]\w*$/.test(name))
      ? ['/bin/sh', '-c', FIND_PROGRAM, 'sh']
      : []
    const searched = hidesPrivateFiles
      ? resolveBindMounts(pathsOf('named')).map(({ real }) => real)
      : undefined
    const plan: SandboxLaunchPlan = {
      bwrap,
      mounts: view,
      gpus,
      searched,
      network,
      isConnection: command.lingers,
    }
    return {
      argv: [
        process.execPath,
        // Without `--`, Node.js would interpret some of the guest's arguments, such as `--env-file`.
        ...['--', PROGRAM, JSON.stringify(plan)],
        ...[...this.optionsOf(bwrap), '--chdir', cwd, '--'],
        // Reset the signal handlers, so that the command does not ignore the signals that bubblewrap ignores.
        ...['/usr/bin/env', '--default-signal', '--', ...finder, ...command.argv],
      ],
      cwd: '/',
      env: wrapVariables(nodes.isExact ? renumberCudaDevices(env, gpus) : env),
      defaultEnv: undefined,
      isIsolated: true,
    }
  }

  /** Tests the sandbox by running `true` in it. */
  async trial(network?: NetworkPrograms): Promise<SandboxBlocker | undefined> {
    const plain = this.plainBlocker()
    if (plain !== undefined) return plain
    // bubblewrap may have been updated since its options were cached.
    this.known = undefined
    const { argv, env } = this.around({ argv: ['true'], cwd: '/', env: {} }, undefined, [], [], { network })
    const [program, ...rest] = argv
    const said = await new Promise<string | undefined>((done) => {
      const options = { env, cwd: '/', timeout: LIMITS.sandboxTrialMsMax, killSignal: 'SIGKILL' } as const
      execFile(program, rest, options, (error, _, stderr) =>
        done(error ? stderr.trim() || `it ended with ${error.signal ?? error.code}` : undefined),
      )
    })
    return said === undefined ? undefined : refusal(said)
  }

  private find(program = 'bwrap'): string | undefined {
    const folders = this.searchPath.split(delimiter).filter((folder) => isAbsolute(folder))
    return folders.map((folder) => join(folder, program)).find((path) => existsSync(path))
  }

  private optionsOf(bwrap: string): readonly string[] {
    if (this.known?.bwrap === bwrap) return this.known.options
    const help = spawnSync(bwrap, ['--help'], { encoding: 'utf8', timeout: LIMITS.sandboxTrialMsMax })
    const isOld = help.status === 0 && !help.stdout.includes(NO_NESTING)
    this.known = { bwrap, options: isOld ? NAMESPACES : [...NAMESPACES, NO_NESTING] }
    return this.known.options
  }
}

/** The further paths of the task's own folders. One inside another mount could lead through a link of the guest. @throws CodedError */
function listAliases({ folders = [] }: Command, mounts: readonly SandboxBindMount[]): SandboxBindMount[] {
  return folders
    .filter(({ isNamedPath }) => !isNamedPath)
    .flatMap(({ path, mounts: targets = [] }) =>
      targets.flatMap(({ target }) => {
        if (mounts.some((one) => isAtOrBelow(target, one.path) || isAtOrBelow(one.path, target)))
          throw new CodedError('guest.folder_hidden', { path: target })
        return resolveBindMounts([path]).map(({ real }) => ({ real, path: target }))
      }),
    )
}

function refusal(said: string): SandboxBlocker {
  const [line = ''] = said.replace(/^populi: [^:]*: /, '').split('\n')
  const hint = line.includes("desktop's socket")
    ? 'give guests a network of their own (`sudo apt install slirp4netns`), boot Linux 6.12 or newer with Landlock, or end the desktop'
    : line.includes('default-signal')
      ? 'install GNU coreutils 8.31 or newer'
      : /child failed|slirp4netns|nsenter/.test(said)
        ? "repair slirp4netns, or let the guest use this machine's network with `populi guests share NODE --host-network`"
        : BUBBLEWRAP_HINTS.allow
  return {
    reason: 'sandbox_refused',
    cause: `a trial of the sandbox has failed (${line.slice(0, LIMITS.sandboxErrorCharsMax)})`,
    hint,
  }
}
