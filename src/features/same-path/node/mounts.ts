/** Mounts a copy at other paths, in a mount namespace that bubblewrap makes for one command. */

import { execFile } from 'node:child_process'
import {
  accessSync,
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { BUBBLEWRAP_HINTS, LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../base/index.ts'

/** bubblewrap stays as the command's parent, and must outlive a signal to their group while the command saves its work. */
const SIGNALS = 'HUP,INT,QUIT,TERM,USR1,USR2'

export interface MountBlocker {
  readonly cause: string
  readonly hint: string
}

/** Splits a path into the real path of its part that exists on this machine, and the rest. */
function splitAtExisting(path: string): { existing: string; missing: string } {
  let existing = path
  while (!existsSync(existing)) existing = dirname(existing)
  return { existing: realpathSync(existing), missing: relative(existing, path) }
}

export function resolveMountPoint(path: string): string {
  const { existing, missing } = splitAtExisting(path)
  return join(existing, missing)
}

export class CopyMounts {
  private readonly stateFolder: string
  private bwrap: string | undefined
  /** The empty folders that were made as mount points, each with the number of commands that use it. */
  private readonly made = new Map<string, number>()

  constructor(stateFolder: string) {
    this.stateFolder = stateFolder
  }

  /** Tries a mount, until one has worked. */
  async findBlocker(): Promise<MountBlocker | undefined> {
    if (this.bwrap !== undefined) return undefined
    if (process.platform !== 'linux') return { cause: 'only Linux can do that', hint: 'use another machine' }
    const folders = (process.env['PATH'] ?? '').split(':').filter((folder) => folder.startsWith('/'))
    const bwrap = folders.map((folder) => join(folder, 'bwrap')).find(existsSync)
    if (bwrap === undefined) return { cause: 'bubblewrap is not installed', hint: BUBBLEWRAP_HINTS.install }
    const [program, ...rest] = buildLauncher(bwrap, ['--dev-bind', '/', '/'])
    const said = await new Promise<string | undefined>((done) => {
      execFile(
        program,
        [...rest, 'true'],
        { timeout: LIMITS.sandboxTrialMsMax, killSignal: 'SIGKILL' },
        (error, _, stderr) => done(error ? stderr.split('\n')[0] || error.message : undefined),
      )
    })
    if (said === undefined) this.bwrap = bwrap
    return said === undefined
      ? undefined
      : {
          cause: `a trial has failed (${said.slice(0, LIMITS.sandboxErrorCharsMax)})`,
          hint: BUBBLEWRAP_HINTS.allow,
        }
  }

  /**
   * Makes the mount point where this account may. To show such a parent as a list of mounts would break renames and new files in it.
   * @returns a function that removes it after its last command.
   */
  makeMountPoint(path: string): () => void {
    const { existing, missing } = splitAtExisting(path)
    const target = join(existing, missing)
    const isWritable = existing !== '/' && tryOrUndefined(() => accessSync(existing, constants.W_OK) ?? true)
    if (isWritable) mkdirSync(target, { recursive: true })
    const used: string[] = []
    for (let at = target; at !== '/'; at = dirname(at))
      if (this.made.has(at) || (isWritable && at.length > existing.length)) used.push(at)
    for (const folder of used) this.made.set(folder, (this.made.get(folder) ?? 0) + 1)
    return () => {
      for (const folder of used.splice(0)) {
        const count = (this.made.get(folder) ?? 1) - 1
        if (count > 0) this.made.set(folder, count)
        else if (this.made.delete(folder)) tryOrUndefined(() => rmdirSync(folder))
      }
    }
  }

  /** The words before a command that sees `copy` at `root` and at the `others`, which exist. Call `findBlocker` first. */
  wrap(copy: string, root: string, others: readonly string[], cwd: string): [string, ...string[]] {
    const { existing, missing } = splitAtExisting(root)
    // A folder that this account cannot write is rebuilt with one more entry, and is read-only again afterwards.
    const isRebuilt = missing !== ''
    const entries = isRebuilt
      ? (tryOrUndefined(() => readdirSync(existing, { withFileTypes: true })) ?? [])
      : []
    const options = [
      isRebuilt && existing === '/'
        ? []
        : ['--dev-bind', '/', '/', ...(isRebuilt ? ['--tmpfs', existing] : [])],
      ...entries.map((entry) => {
        const path = join(existing, entry.name)
        return entry.isSymbolicLink()
          ? ['--symlink', readlinkSync(path), path]
          : ['--dev-bind-try', path, path]
      }),
      ...[join(existing, missing), ...others.map((one) => realpathSync(one))].map((to) => [
        '--dev-bind',
        copy,
        to,
      ]),
      isRebuilt ? ['--remount-ro', existing] : [],
      this.mountSshIncludes(),
      ['--chdir', cwd],
    ]
    return buildLauncher(this.bwrap ?? 'bwrap', options.flat())
  }

  private mountSshIncludes(): string[] {
    const { sshIncludes } = PROJECT_TOOLS
    const own = join(this.stateFolder, 'ssh_config.d')
    const copyIncludes = (): string[] => {
      if (readdirSync(sshIncludes).length === 0) return []
      cpSync(sshIncludes, own, { recursive: true, dereference: true })
      return ['--ro-bind', own, realpathSync(sshIncludes)]
    }
    return tryOrUndefined(copyIncludes) ?? []
  }
}

const buildLauncher = (bwrap: string, options: readonly string[]): [string, ...string[]] => [
  '/usr/bin/env',
  ...[`--ignore-signal=${SIGNALS}`, bwrap, ...options, '--'],
  ...['/usr/bin/env', `--default-signal=${SIGNALS}`, '--'],
]
