/**
 * Adds the folders of the account's login shell to the `PATH` of commands (ADR 0039). The shell runs once, and again when a profile
 * has changed or a program is missing, so that tasks do not wait for a shell to start.
 */

import { spawn } from 'node:child_process'
import { statSync } from 'node:fs'
import { basename, isAbsolute, join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { LIMITS, type Logger, tryOrUndefined } from '../base/index.ts'
import { DEFAULT_SEARCH_PATH, isFile } from './find-program.ts'

/** Folders under home that are always added to `PATH`. Shell profiles add them only if they already exist at login. */
const USUAL_FOLDERS = ['.local/bin', 'bin']

/** Shell profiles that installers edit, relative to the home folder. A folder's ctime changes when a file is added. */
const PROFILES = [
  ...['.profile', '.bash_profile', '.bash_login', '.bashrc', '.zshenv', '.zprofile', '.zshrc'],
  ...['.config/fish/config.fish', '.config/fish/conf.d', '.config/fish/fish_variables'],
  ...['/etc/profile', '/etc/profile.d', '/etc/bash.bashrc'],
]

/** Marks the PATH line among other output of the profiles. `sh` prints the line, because fish and csh treat variables differently. */
const MARK = 'populi-path='
const PRINT_PATH = `/bin/sh -c 'echo; echo "${MARK}$PATH"'`

interface LoginPathInit {
  /** The variables of commands, with `HOME` and `SHELL` of the account. */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly logger: Logger
  /** Overrides for the default timeouts. */
  readonly timeoutMs?: number
  readonly waitMs?: number
}

interface Probe {
  /** Resolves when the shell has answered or failed. */
  readonly ended: Promise<void>
  /** Resolves when commands should stop waiting for the shell: when it has finished, or after `waitMs`. */
  readonly due: Promise<void>
  isDue: boolean
}

export class LoginShellPathCache {
  private readonly init: LoginPathInit
  private readonly home: string
  private readonly stopping = new AbortController()
  private folders: readonly string[]
  /** The change times that the profiles had when the last probe began. */
  private stamp: string | undefined
  private probe: Probe | undefined
  private hasFailed = false

  constructor(init: LoginPathInit) {
    this.init = init
    this.home = init.env['HOME'] ?? '/'
    this.folders = this.merged([])
  }

  get current(): string {
    return this.folders.join(':')
  }

  /** Reruns the login shell if a profile has changed or `program` is not on the path. Never rejects. @returns `undefined` if `current` can be used at once. */
  refresh(program?: string): Promise<void> | undefined {
    const isMissing =
      program !== undefined &&
      !program.includes('/') &&
      !this.folders.some((one) => isFile(join(one, program)))
    const stamp = PROFILES.map((name) => changeTimeOf(resolve(this.home, name))).join()
    if (this.probe === undefined && (stamp !== this.stamp || (isMissing && !this.hasFailed))) {
      this.stamp = stamp
      this.probe = this.startProbe()
    }
    if (isMissing) return this.probe?.ended
    return this.probe?.isDue === false ? this.probe.due : undefined
  }

  /** Makes the next `refresh` rerun the login shell. Called when a script could not find a program. */
  markStale(): void {
    if (!this.hasFailed) this.stamp = undefined
  }

  stop(): void {
    this.stopping.abort()
  }

  private startProbe(): Probe {
    const { promise: due, resolve } = Promise.withResolvers<void>()
    const release = (): void => {
      probe.isDue = true
      resolve()
    }
    const timer = setTimeout(release, this.init.waitMs ?? LIMITS.loginShellWaitMsMax).unref()
    const ended = this.readFolders().then(() => {
      clearTimeout(timer)
      this.probe = undefined
      release()
    })
    const probe: Probe = { ended, due, isDue: false }
    return probe
  }

  /** Reads `PATH` from an interactive login shell, which conda and nvm need. Falls back to a non-interactive one, as rc files may start tmux and hang. */
  private async readFolders(): Promise<void> {
    const interactive = await this.ask(['-i'])
    const path = interactive ?? (await this.ask([]))
    this.hasFailed = interactive === undefined
    if (path !== undefined) this.folders = this.merged(path.split(':').filter((one) => isAbsolute(one)))
    else if (!this.stopping.signal.aborted)
      this.init.logger.info(
        { shell: this.init.env['SHELL'] },
        'the login shell did not tell its PATH, so commands may not find the programs of its profile',
      )
  }

  /** Merges the node's `PATH` with the login shell's. Order: the node's custom folders, the shell's (such as conda), then the system folders. */
  private merged(login: readonly string[]): readonly string[] {
    const own = (this.init.env['PATH'] ?? DEFAULT_SEARCH_PATH).split(':')
    const first = [own, login].flatMap(takeBeforeSystem)
    return [...new Set([...first, ...own, ...login, ...USUAL_FOLDERS.map((name) => join(this.home, name))])]
  }

  private ask(options: readonly string[]): Promise<string | undefined> {
    const { SHELL = '/bin/sh', HOME, USER, LOGNAME, LANG, PATH, XDG_CONFIG_HOME, ZDOTDIR } = this.init.env
    const { signal } = this.stopping
    if (signal.aborted) return Promise.resolve(undefined)
    const { promise, resolve: answer } = Promise.withResolvers<string | undefined>()
    // A leading dash in argv[0] makes any shell a login shell. A separate session keeps the shell from taking over the node's terminal.
    const shell = spawn(SHELL, [...options, '-c', PRINT_PATH], {
      argv0: `-${basename(SHELL)}`,
      env: { SHELL, HOME, USER, LOGNAME, LANG, PATH, XDG_CONFIG_HOME, ZDOTDIR, TERM: 'dumb' },
      cwd: this.home,
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const giveUp = (): void => answer(undefined)
    shell.on('error', giveUp).on('close', giveUp)
    const { pid, stdout } = shell
    if (pid === undefined) return promise
    const timer = setTimeout(giveUp, this.init.timeoutMs ?? LIMITS.loginShellMsMax)
    signal.addEventListener('abort', giveUp)
    let bytes = 0
    stdout.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes > LIMITS.loginShellOutputBytesMax) giveUp()
    })
    createInterface(stdout).on('line', (line) => line.startsWith(MARK) && answer(line.slice(MARK.length)))
    return promise.finally(() => {
      clearTimeout(timer)
      signal.removeEventListener('abort', giveUp)
      stdout.destroy()
      // SIGKILL would leave the lock of `pyenv rehash`, for which each later login of the user waits a minute.
      signalGroup(pid, 'SIGHUP')
      setTimeout(() => signalGroup(pid, 'SIGKILL'), LIMITS.loginShellGraceMs).unref()
    })
  }
}

function takeBeforeSystem(folders: readonly string[]): readonly string[] {
  const system = folders.findIndex((folder) => /^(\/usr(\/local)?)?\/s?bin\/?$/.test(folder))
  return system < 0 ? folders : folders.slice(0, system)
}

function changeTimeOf(path: string): number | undefined {
  return tryOrUndefined(() => statSync(path, { throwIfNoEntry: false })?.ctimeMs)
}

function signalGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal)
  } catch {
    // The process group no longer exists, so there is nothing to kill.
  }
}
