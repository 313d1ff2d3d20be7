/**
 * The service as a systemd unit: a user unit with lingering for an ordinary account, and a system unit for root
 * (docs/decisions/0035). This file writes the unit, and calls `systemctl` and `loginctl`.
 */

import { existsSync } from 'node:fs'
import { realpath, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError, quoteForShell } from '../../base/index.ts'
import { makeFolder, replaceFileSync, syncPath } from '../../os/index.ts'
import {
  errorIfUnderSudo,
  readNodePid,
  readServiceFile,
  runServiceCommand,
  type ServiceFile,
  type ServiceHost,
} from './service-host.ts'
import type { InstalledService, ServiceManager, ServiceView } from './service-manager.ts'
import { dataDirOfUnit, renderSystemdUnit, type SystemdUnitSpec } from './unit.ts'
import { parseUnitState, SYSTEMCTL_SHOW_ARGS } from './unit-state.ts'

const UNIT = 'populi.service'
const LINGER_FOLDER = '/var/lib/systemd/linger'

/** How long the user's systemd instance may take to start after lingering is enabled. */
const MANAGER_START_MS = 15_000
const POLL_EVERY_MS = 200

export interface SystemdHost extends ServiceHost {
  /** A folder that exists only if the machine was booted with systemd. */
  readonly bootedPath: string
}

export class SystemdService implements ServiceManager {
  private readonly host: SystemdHost
  private readonly kind: SystemdUnitSpec['kind']
  private readonly unitPath: string
  private readonly log: string

  constructor(host: SystemdHost) {
    this.host = host
    this.kind = host.uid === 0 ? 'system' : 'user'
    this.unitPath = join(host.unitFolder, UNIT)
    this.log = quoteForShell(['journalctl', ...this.scope, '-u', 'populi'])
  }

  blocker(): CodedError | undefined {
    const underSudo = errorIfUnderSudo(this.host)
    if (underSudo !== undefined || existsSync(this.host.bootedPath)) return underSudo
    return new CodedError('service.impossible', { reason: 'systemd does not run here' })
  }

  async install(dataDir: string): Promise<InstalledService> {
    const blocker = this.blocker()
    if (blocker !== undefined) throw blocker
    const settings = await this.host.settings(dataDir)
    const before = await this.installed()
    if (before !== undefined && before.dataDir !== dataDir)
      throw new CodedError('service.other_folder', { path: before.dataDir })
    if (this.kind === 'user') await this.startManager()
    const { state, pid } = await this.state()
    const running = await readNodePid(this.host, dataDir)
    if (running !== undefined && running !== pid) throw new CodedError('service.node_runs', { path: dataDir })
    const text = renderSystemdUnit({
      ...settings,
      kind: this.kind,
      program: this.host.program(),
      dataDir,
      searchPath: this.host.env['PATH'] ?? '',
      hardening: settings.witness ? await this.possibleHardening() : 'none',
    })
    await makeFolder(this.host.unitFolder)
    replaceFileSync(before === undefined ? this.unitPath : await realpath(this.unitPath), text, 0o644)
    await this.systemctl('daemon-reload')
    await this.systemctl('enable', UNIT)
    await this.syncBootEntries()
    const isRunning = state === 'running'
    const view = isRunning ? await this.view(dataDir) : await this.start('start', dataDir)
    return { ...view, needsRestart: isRunning && before?.text !== text }
  }

  async status(): Promise<ServiceView | undefined> {
    const unit = await this.installed()
    return unit === undefined ? undefined : this.view(unit.dataDir)
  }

  async check(dataDir: string): Promise<void> {
    await this.host.settings(dataDir)
  }

  async restart(): Promise<ServiceView> {
    return this.start('restart', (await this.requireInstalled()).dataDir)
  }

  async stop(): Promise<void> {
    await this.requireInstalled()
    await this.systemctl('stop', UNIT)
  }

  async remove(): Promise<void> {
    await this.requireInstalled()
    await this.systemctl('disable', '--now', UNIT)
    await rm(this.unitPath, { force: true })
    await this.syncBootEntries()
    await this.systemctl('daemon-reload')
    // Without `reset-failed`, systemd keeps listing a failed unit. Errors are ignored, because there may be nothing to reset.
    await this.host.call(this.command('reset-failed', UNIT))
  }

  /** @throws CodedError `service.not_started` */
  private async start(verb: 'start' | 'restart', dataDir: string): Promise<ServiceView> {
    // systemctl waits until the node reports that it is ready. Its exit code is ignored, because the unit's state is more informative.
    const { stderr } = await this.host.call(this.command(verb, UNIT))
    const view = await this.view(dataDir)
    if (view.state === 'running') return view
    const { failure = stderr.trim() || `it is ${view.state}`, log } = view
    const next =
      view.state === 'restarting'
        ? 'the service tries again every few seconds'
        : 'correct the cause, then run `populi service install` again'
    throw new CodedError('service.not_started', { reason: failure, next, log })
  }

  /** Syncs the folders whose entries decide whether the node starts at boot. */
  private async syncBootEntries(): Promise<void> {
    const { unitFolder } = this.host
    const links = ['default', 'multi-user'].map((target) => join(unitFolder, `${target}.target.wants`))
    await Promise.all([unitFolder, ...links, LINGER_FOLDER].filter(existsSync).map(syncPath))
  }

  private async view(dataDir: string): Promise<ServiceView> {
    const { isEnabled, ...state } = await this.state()
    const startsAtBoot = isEnabled && (this.kind === 'system' || (await this.isLingering()))
    return { ...state, dataDir, unitPath: this.unitPath, startsAtBoot, log: this.log }
  }

  private async state(): Promise<ReturnType<typeof parseUnitState>> {
    return parseUnitState((await this.host.call(this.command(...SYSTEMCTL_SHOW_ARGS, UNIT))).stdout)
  }

  private installed(): Promise<ServiceFile | undefined> {
    return readServiceFile(this.unitPath, dataDirOfUnit)
  }

  private async requireInstalled(): Promise<ServiceFile> {
    const unit = await this.installed()
    if (unit === undefined) throw new CodedError('service.absent')
    return unit
  }

  /**
   * Enables lingering, so that the user's systemd instance runs without a login. If only root may enable it, the service runs only while
   * the user is logged in, and `startsAtBoot` is false.
   */
  private async startManager(): Promise<void> {
    if (!(await this.isLingering()))
      await this.host.call(['loginctl', 'enable-linger', String(this.host.uid)])
    for (let waitedMs = 0; ; waitedMs += POLL_EVERY_MS) {
      const { code, stderr } = await this.host.call(this.command('show-environment'))
      if (code === 0) return
      if (waitedMs >= MANAGER_START_MS)
        throw new CodedError('service.impossible', { reason: `${stderr.trim()} (\`systemctl --user\`)` })
      await this.host.pause(POLL_EVERY_MS)
    }
  }

  private async isLingering(): Promise<boolean> {
    const argv = ['loginctl', 'show-user', String(this.host.uid), '--property=Linger']
    return (await this.host.call(argv)).stdout.trim() === 'Linger=yes'
  }

  /** Probes whether file system isolation works, because some systems forbid unprivileged user namespaces. */
  private async possibleHardening(): Promise<SystemdUnitSpec['hardening']> {
    const properties = ['--property=PrivateUsers=yes', '--property=ProtectSystem=strict']
    const probe = ['systemd-run', ...this.scope, '--wait', '--quiet', ...properties, 'true']
    return (await this.host.call(probe)).code === 0 ? 'full' : 'calls'
  }

  private get scope(): readonly string[] {
    return this.kind === 'user' ? ['--user'] : []
  }

  private command(...args: readonly string[]): readonly string[] {
    return ['systemctl', ...this.scope, ...args]
  }

  /** @throws CodedError `service.command_failed` */
  private systemctl(...args: readonly string[]): Promise<void> {
    return runServiceCommand(this.host, this.command(...args))
  }
}
