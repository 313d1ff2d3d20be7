/** A laptop, a keeper, and a worker with a fake NVIDIA card. The worker has only the system's programs, and cannot enter the laptop's folders. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../../bootstrap/testbeds/form-mesh.ts'
import { FakeDriver } from '../../gpu/fake-nvml/fake-driver.ts'
import { TestAccount } from './accounts.ts'
import { PATIENT, untilConnected } from './conditions.ts'
import { UserShell } from './user-shell.ts'

export const SYSTEM_PATH = '/usr/bin:/bin'
const COMMON = { POPULI_LEASE_TTL_MS: '120000', PIP_FIND_LINKS: '' }

export class BareWorker {
  readonly folder = mkdtempSync(join(tmpdir(), 'populi-bare-'))
  readonly account: TestAccount
  readonly laptop: DemoNode
  readonly nas: DemoNode
  readonly desk: DemoNode

  constructor() {
    const { folder } = this
    chmodSync(folder, 0o755)
    mkdirSync(join(folder, 'ann'), 0o700)
    this.account = new TestAccount(folder)
    // Its login shell would add /usr/local/bin.
    this.account.sh(`echo PATH=${SYSTEM_PATH} >.profile`)
    const driver = FakeDriver.buildIn(folder)
    driver.keepsCalls = false
    driver.write([`device GPU-1 ${24 * 2 ** 30} 0 NVIDIA GeForce RTX 4090`])
    const withGpu = { POPULI_NVML_LIBRARY: driver.library, FAKE_NVML_SCENARIO: driver.scenario }
    const env = { ...COMMON, ...withGpu, ...this.account.env, PATH: SYSTEM_PATH, UV_HTTP_RETRIES: '0' }
    this.laptop = new DemoNode(join(folder, 'ann'), 'laptop', COMMON)
    this.nas = new DemoNode(join(folder, 'ann'), 'nas', COMMON)
    this.desk = new DemoNode(this.account.home, 'desk', env, undefined, this.account.prefix)
  }

  async start(): Promise<this> {
    await formMesh(this.nas, [this.desk, this.laptop], () => undefined, AbortSignal.timeout(200_000))
    await untilConnected([this.laptop, this.nas, this.desk])
    await vi.waitFor(async () => expect(await this.laptop.cli(['gpus'])).toContain('4090'), PATIENT)
    return this
  }

  /** A shell in a new project, whose tasks go to desk. A task that begins with `$WAIT` goes on after `touch $GATE`. */
  openShell(env: Readonly<Record<string, string>> = {}, node = this.laptop): UserShell {
    const GATE = join(mkdtempSync(join(this.folder, 'gate-')), 'open')
    chmodSync(join(GATE, '..'), 0o755)
    const HOME = mkdtempSync(join(this.folder, 'ann/home-'))
    const own = {
      GATE,
      HOME,
      WAIT: `until [ -e ${GATE} ]; do sleep 0.1; done`,
      RUN: 'populi run --on desk --files',
    }
    return new UserShell(node, { ...COMMON, PATH: SYSTEM_PATH, ...own, ...env })
  }

  async end(): Promise<void> {
    await Promise.all([this.laptop, this.nas, this.desk].map((node) => node.end('SIGTERM')))
    this.account.remove()
    rmSync(this.folder, { recursive: true, force: true })
  }
}
