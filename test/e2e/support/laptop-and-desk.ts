/** A laptop, and a worker that runs as a plain account and cannot enter the laptop's folders. */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../../bootstrap/testbeds/form-mesh.ts'
import { accountsCanRun, TestAccount } from './accounts.ts'
import { untilConnected } from './conditions.ts'
import { UserShell } from './user-shell.ts'

/** The kernel refuses user namespaces to a process in a chroot. */
const chrootInto = (folder: string) => [
  ...['unshare', '--mount', 'sh', '-c', 'mount --rbind / "$0" && exec /usr/sbin/chroot "$0" "$@"', folder],
]

export const canRunLaptopAndDesk = (): boolean =>
  accountsCanRun(['bwrap', '--dev-bind', '/', '/', process.execPath, '--version'])

export class LaptopAndDesk {
  readonly folder = mkdtempSync(join(tmpdir(), 'populi-accounts-'))
  readonly account: TestAccount
  readonly laptop: DemoNode
  readonly desk: DemoNode
  private readonly env: Readonly<Record<string, string>>

  /** @param env that of the user's shell and of the worker. */
  constructor(namespaces: 'allowed' | 'forbidden', env: Readonly<Record<string, string>> = {}) {
    const { folder } = this
    chmodSync(folder, 0o755)
    for (const name of ['ann', 'root']) mkdirSync(join(folder, name), 0o700)
    this.env = env
    this.account = new TestAccount(folder)
    const prefix = [
      ...(namespaces === 'allowed' ? [] : chrootInto(join(folder, 'root'))),
      ...this.account.prefix,
    ]
    this.laptop = new DemoNode(join(folder, 'ann'), 'laptop')
    this.desk = new DemoNode(this.account.home, 'desk', { ...env, ...this.account.env }, undefined, prefix)
  }

  async start(): Promise<this> {
    await formMesh(this.laptop, [this.desk], () => undefined, AbortSignal.timeout(200_000))
    await untilConnected([this.laptop, this.desk])
    return this
  }

  /** A shell in a new project. A task that begins with `$WAIT` goes on after `touch $GATE`. */
  openShell(env: Readonly<Record<string, string>> = {}): UserShell {
    const GATE = join(mkdtempSync(join(this.folder, 'gate-')), 'open')
    execFileSync('chmod', ['755', join(GATE, '..')])
    const WAIT = `until [ -e ${GATE} ]; do sleep 0.1; done`
    return new UserShell(this.laptop, { ...this.env, ...env, GATE, WAIT, DESK: this.account.home })
  }

  async end(): Promise<void> {
    await Promise.all([this.laptop, this.desk].map((node) => node.end('SIGTERM')))
    this.account.remove()
    rmSync(this.folder, { recursive: true, force: true })
  }
}
