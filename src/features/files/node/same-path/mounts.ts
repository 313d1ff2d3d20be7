/** Mounts a copy at other paths, in a mount namespace that bubblewrap makes for one command. */

import { execFile } from 'node:child_process'
import {
  accessSync,
  constants,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { BUBBLEWRAP_HINTS, LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { readUserNamespaceSettings, removeTerminalGroup } from '../../../../os/index.ts'

/** bubblewrap stays as the command's parent, and must outlive a signal to their group while the command saves its work. */
const SIGNALS = 'HUP,INT,QUIT,TERM,USR1,USR2'

export interface MountBlocker {
  readonly cause: string
  readonly hint: string
}

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isReadOnly?: boolean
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

function findBubblewrap(): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(':').filter((folder) => folder.startsWith('/'))
  return folders.map((folder) => join(folder, 'bwrap')).find(existsSync)
}

/** Changes when somebody has installed bubblewrap, or has allowed it user namespaces. */
export const readMountSettings = (): string =>
  [
    findBubblewrap(),
    tryOrUndefined(() => statSync('/etc/apparmor.d').mtimeMs),
    ...readUserNamespaceSettings(),
  ].join()

export class CopyMounts {
  private readonly stateFolder: string
  private bwrap: string | undefined
  /** The result of the last trial. */
  blocker: MountBlocker | undefined
  /** The empty folders and links that were made as mount points, each with the number of commands that use it. */
  private readonly made = new Map<string, number>()

  constructor(stateFolder: string) {
    this.stateFolder = stateFolder
  }

  /** Tries a mount, until one has worked. */
  async findBlocker(): Promise<MountBlocker | undefined> {
    this.blocker = await this.tryMount()
    return this.blocker
  }

  private async tryMount(): Promise<MountBlocker | undefined> {
    if (this.bwrap !== undefined) return undefined
    if (process.platform !== 'linux') return { cause: 'only Linux can do that', hint: 'use another machine' }
    const bwrap = findBubblewrap()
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

  /** An empty folder, which hides what it is mounted on. In the namespace of a command, it has the ends of its links. */
  get emptyFolder(): string {
    const folder = join(this.stateFolder, 'empty')
    mkdirSync(folder, { recursive: true })
    return folder
  }

  /** Whether a path exists only for the sake of a command. A link may be left from before a power cut. */
  isMountPoint(path: string): boolean {
    return this.made.has(resolveMountPoint(path)) || this.isOwnLink(path)
  }

  private isOwnLink(path: string): boolean {
    return tryOrUndefined(() => readlinkSync(path))?.startsWith(`${this.emptyFolder}/`) === true
  }

  /**
   * Makes the mount point where this account may. To show such a parent as a list of mounts would break renames and new files in it.
   * A link leads each command to its own file, and all other processes to nothing.
   * @returns what `release` has to remove after its last command.
   */
  makeMountPoint(path: string, isLink = false): string[] {
    const { existing, missing } = splitAtExisting(path)
    const target = join(existing, missing)
    const isWritable = existing !== '/' && tryOrUndefined(() => accessSync(existing, constants.W_OK) ?? true)
    if (isWritable && missing) mkdirSync(isLink ? dirname(target) : target, { recursive: true })
    if (isWritable && isLink && missing && !this.isOwnLink(target))
      symlinkSync(this.emptyFolder + target, target)
    const used: string[] = []
    for (let at = target; at !== '/'; at = dirname(at))
      if (this.made.has(at) || (isWritable && at.length > existing.length)) used.push(at)
    this.hold(used)
    return used
  }

  hold(points: readonly string[]): void {
    for (const point of points) this.made.set(point, (this.made.get(point) ?? 0) + 1)
  }

  /** @param links those of the points that are links. A command may have replaced one that another still needs. */
  release(points: readonly string[], links: readonly string[]): void {
    for (const point of points.toSorted((one, other) => other.length - one.length)) {
      const count = (this.made.get(point) ?? 1) - 1
      if (count > 0) this.made.set(point, count)
      else if (this.made.delete(point))
        tryOrUndefined(() => (this.isOwnLink(point) ? unlinkSync : rmdirSync)(point))
    }
    for (const link of links.map(resolveMountPoint).filter((one) => this.made.has(one)))
      tryOrUndefined(() => symlinkSync(this.emptyFolder + link, link))
  }

  /** The words before a command that sees these mounts and links. The later of two mounts at one place wins. Call `findBlocker` first. */
  wrap(
    mounts: readonly Mount[],
    links: readonly Mount[],
    cwd: string,
    runsSshd = false,
  ): [string, ...string[]] {
    const resolved = mounts.map((one) => ({ ...one, target: resolveMountPoint(one.target) }))
    const binds = [...new Map(resolved.map((one) => [one.target, one])).values()].sort(
      (one, other) => one.target.length - other.target.length,
    )
    const [made = [], unmade = []] = [true, false].map((is) =>
      links.filter(({ target }) => this.isMountPoint(target) === is),
    )
    const points = [...binds, ...unmade]
      .filter(({ target }) => !binds.some((outer) => target.startsWith(`${outer.target}/`)))
      .map(({ target }) => splitAtExisting(target))
    const link =
      (below: string) =>
      ({ source, target }: Mount) => ['--symlink', source, below + resolveMountPoint(target)]
    // A folder that this account cannot write is rebuilt with more entries, and is read-only again afterwards.
    const rebuilt = [...new Set(points.flatMap(({ existing, missing }) => (missing ? existing : [])))].sort()
    const rebuild = (folder: string): string[] => [
      ...(folder === '/' ? [] : ['--tmpfs', folder]),
      ...(tryOrUndefined(() => readdirSync(folder, { withFileTypes: true })) ?? []).flatMap((entry) => {
        const path = join(folder, entry.name)
        return entry.isSymbolicLink()
          ? ['--symlink', readlinkSync(path), path]
          : ['--dev-bind-try', path, path]
      }),
    ]
    return buildLauncher(this.bwrap ?? 'bwrap', [
      ...(rebuilt.includes('/') ? [] : ['--dev-bind', '/', '/']),
      ...rebuilt.flatMap(rebuild),
      ...binds.flatMap(({ source, target, isReadOnly }) => [
        isReadOnly ? '--ro-bind' : '--dev-bind',
        source,
        target,
      ]),
      ...unmade.flatMap(link('')),
      ...(made.length === 0 ? [] : ['--tmpfs', this.emptyFolder, ...made.flatMap(link(this.emptyFolder))]),
      ...rebuilt.flatMap((folder) => ['--remount-ro', folder]),
      ...listSshIncludes(PROJECT_TOOLS.sshConfig).flatMap((path) => this.mountOwnCopy(path)),
      ...(runsSshd ? this.mountOwnCopy(resolveMountPoint('/etc/group'), removeTerminalGroup) : []),
      ...['--chdir', cwd],
    ])
  }

  private mountOwnCopy(path: string, edit = (text: string) => text): string[] {
    const own = join(this.stateFolder, 'ssh-includes', encodeURIComponent(path))
    const copy = (): string[] => {
      const text = edit(readFileSync(path, 'utf8'))
      mkdirSync(dirname(own), { recursive: true })
      if (tryOrUndefined(() => readFileSync(own, 'utf8')) !== text) writeFileSync(own, text, { mode: 0o600 })
      return ['--ro-bind', own, path]
    }
    return tryOrUndefined(copy) ?? []
  }
}

/** The real paths of the files that a configuration of ssh includes, also indirectly, by ssh_config(5). */
function listSshIncludes(top: string): string[] {
  const found = new Set([top])
  for (const file of found)
    for (const [, line = ''] of (tryOrUndefined(() => readFileSync(file, 'utf8')) ?? '').matchAll(
      /^\s*include[\s=]+(.+)$/gim,
    ))
      for (const [, quoted, pattern = quoted ?? ''] of line.matchAll(/"([^"]+)"|(\S+)/g))
        for (const path of globSync(resolve(dirname(top), pattern)))
          found.add(tryOrUndefined(() => realpathSync(path)) ?? top)
  return [...found].slice(1)
}

const buildLauncher = (bwrap: string, options: readonly string[]): [string, ...string[]] => [
  '/usr/bin/env',
  ...[`--ignore-signal=${SIGNALS}`, bwrap, ...options, '--'],
  ...['/usr/bin/env', `--default-signal=${SIGNALS}`, '--'],
]
