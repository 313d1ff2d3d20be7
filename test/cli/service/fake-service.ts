import type { CodedError } from '../../../src/base/index.ts'
import type {
  InstalledService,
  ServiceManager,
  ServiceView,
} from '../../../src/cli/service/service-manager.ts'
import { NOW, STATUS } from '../../node/control/fake-control.ts'

/** A service manager without a system. `calls` lists what was asked of it. */
export class FakeService implements ServiceManager {
  readonly calls: string[] = []
  /** `undefined`: no service is installed. */
  view: ServiceView | undefined
  refusal: CodedError | undefined

  constructor(view?: Partial<ServiceView>) {
    this.view = view === undefined ? undefined : { ...RUNNING, ...view }
  }

  blocker(): CodedError | undefined {
    return this.refusal
  }

  async install(dataDir: string): Promise<InstalledService> {
    this.calls.push(`install ${dataDir}`)
    if (this.refusal !== undefined) throw this.refusal
    this.view = { ...RUNNING, dataDir }
    return { ...this.view, needsRestart: false }
  }

  async status(): Promise<ServiceView | undefined> {
    return this.view
  }

  async check(): Promise<void> {
    if (this.refusal !== undefined) throw this.refusal
  }

  async restart(): Promise<ServiceView> {
    this.calls.push('restart')
    return this.view ?? RUNNING
  }

  async stop(): Promise<void> {
    this.calls.push('stop')
  }

  async remove(): Promise<void> {
    this.calls.push('remove')
    this.view = undefined
  }
}

export const RUNNING: ServiceView = {
  state: 'running',
  dataDir: STATUS.dataDir,
  unitPath: '/home/ada/.config/systemd/user/populi.service',
  pid: STATUS.pid,
  sinceUnixMs: NOW - 185_000,
  restarts: 0,
  failure: undefined,
  startsAtBoot: true,
  log: 'journalctl --user -u populi',
}
