/** A bare Debian with systemd, in namespaces of its own. Its network is only loopback. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { vi } from 'vitest'

const run = promisify(execFile)

const PACKAGES = [
  'systemd-sysv',
  'dbus',
  'dbus-user-session',
  'libpam-systemd',
  'libatomic1',
  'busybox',
  'sudo',
  'tmux',
]
/**
 * Later runs take the system from here, because making it downloads 50 MB and takes a minute. The name lists the packages, so that a change
 * of them makes another system.
 */
const systemWith = (packages: readonly string[]): string =>
  join(tmpdir(), `populi-debian-12-${packages.join('-')}.tar`)

/** Says why this machine cannot run the lab. */
export function blocker(): string | undefined {
  if (process.getuid?.() !== 0) return 'only root can boot a system'
  try {
    execFileSync('unshare', ['--mount', '--pid', '--fork', '--cgroup', '--net', 'true'], { stdio: 'ignore' })
    return undefined
  } catch {
    return 'this machine allows no namespaces'
  }
}

export class Lab {
  /** The root folder of the system. */
  readonly folder: string
  private machine: ChildProcess | undefined
  private systemd = ''

  private constructor(folder: string) {
    this.folder = folder
  }

  /**
   * @param release the folder with the packages, which becomes /srv/release.
   * @param more further packages of Debian.
   */
  static async boot(
    release: string,
    accounts: readonly string[],
    more: readonly string[] = [],
  ): Promise<Lab> {
    const lab = new Lab(await unpackSystem(release, accounts, more))
    try {
      await lab.start()
      return lab
    } catch (cause) {
      await lab.remove()
      throw cause
    }
  }

  /** Like a power failure, and the next start. */
  async reboot(): Promise<void> {
    await this.halt()
    await this.start()
  }

  async remove(): Promise<void> {
    await this.halt()
    await rm(this.folder, { recursive: true, force: true })
  }

  /** Runs a script as somebody who logs in. @returns everything that it printed. */
  login(account: string, script: string, input = ''): Promise<string> {
    return this.call(['su', '--login', account, '--command', `{ ${script}\n} 2>&1`], input)
  }

  /** Runs a script with the rights of an account that does not log in, so that systemd starts nothing for it. */
  withoutLogin(account: string, script: string): Promise<string> {
    const rights = [`--reuid=${account}`, `--regid=${account}`, '--init-groups', '--reset-env']
    return this.call(['setpriv', ...rights, 'bash', '-lc', script], '')
  }

  private async call(argv: readonly string[], input: string): Promise<string> {
    const inside = ['--target', this.systemd, '--all', '--root']
    const running = run('nsenter', [...inside, ...argv], { cwd: '/' })
    // A program that ends before it reads its input closes this pipe. Its exit code tells whether it failed.
    running.child.stdin?.on('error', () => undefined).end(input)
    const { stdout } = await running.catch((cause: Error & { stdout: string }) => {
      throw new Error(`${argv.at(-1)} failed: ${cause.stdout}`, { cause })
    })
    return stdout
  }

  private async start(): Promise<void> {
    const boot = join(import.meta.dirname, 'boot.sh')
    this.machine = spawn('unshare', ['--mount', boot, this.folder], { stdio: ['pipe', 'pipe', 'inherit'] })
    const { stdout } = this.machine
    if (stdout === null) return
    for await (const line of createInterface(stdout)) {
      this.systemd = line.trim()
      break
    }
    await vi.waitFor(() => this.call(['systemctl', 'is-system-running', '--wait'], ''), { timeout: 60_000 })
  }

  private async halt(): Promise<void> {
    const { machine } = this
    if (machine === undefined) return
    machine.stdin?.end()
    await once(machine, 'close')
    this.machine = undefined
  }
}

/** @returns the path of a tar file with the system. */
export async function systemArchive(more: readonly string[] = []): Promise<string> {
  const packages = [...PACKAGES, ...more]
  if (!existsSync(systemWith(packages))) await makeSystem(packages)
  return systemWith(packages)
}

/** @returns a new folder with the system, the packages in /srv/release, and the accounts. */
export async function unpackSystem(
  release: string,
  accounts: readonly string[],
  more: readonly string[] = [],
): Promise<string> {
  const system = await systemArchive(more)
  const folder = await mkdtemp(join(tmpdir(), 'populi-lab-'))
  await run('tar', ['-xf', system, '-C', folder])
  await cp(release, join(folder, 'srv/release'), { recursive: true })
  for (const name of accounts)
    await run('chroot', [folder, 'useradd', '--create-home', '--shell=/bin/bash', name])
  return folder
}

/** Call it once before the tests, which would each make the system. Only one apt-get can run at a time. */
export async function prepareLab(): Promise<void> {
  if (blocker() !== undefined) return
  if (!existsSync('/usr/sbin/debootstrap')) {
    await run('apt-get', ['-qq', 'update'])
    await run('apt-get', ['-qq', 'install', '-y', 'debootstrap'])
  }
  await systemArchive()
}

async function makeSystem(packages: readonly string[]): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-debian-'))
  try {
    const options = ['--variant=minbase', `--include=${packages.join()}`]
    await run('debootstrap', [...options, 'bookworm', folder], { maxBuffer: 2 ** 26 })
    // Only root may enter a temporary folder, but this one becomes the root folder for all accounts.
    await chmod(folder, 0o755)
    await rm(join(folder, 'var/cache/apt/archives'), { recursive: true })
    const unfinished = `${folder}.tar`
    await run('tar', ['-cf', unfinished, '-C', folder, '.'])
    await rename(unfinished, systemWith(packages))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
