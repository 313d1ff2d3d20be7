/**
 * The service on macOS: a launch daemon that runs with the user's account (docs/decisions/0088). Only root may load a daemon, so
 * changes go through `sudo`, which asks for the password on the terminal.
 */

import { appendFile, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError, quoteForShell } from '../../base/index.ts'
import type { Client, UPGRADE_CALLS } from '../../node/control/index.ts'
import { syncPath } from '../../os/index.ts'
import { nodeLogPath } from '../detached-node.ts'
import {
  dataDirOfPlist,
  LAUNCHD_STOP_TIMEOUT_S,
  type LaunchdJob,
  parseLaunchdJob,
  renderLaunchdPlist,
} from './launch-daemon.ts'
import {
  errorIfUnderSudo,
  readNodePid,
  readServiceFile,
  runServiceCommand,
  type ServiceFile,
  type ServiceHost,
} from './service-host.ts'
import type { InstalledService, ServiceManager, ServiceView } from './service-manager.ts'

const POLL_MS = 200
/** How long to wait for the node to become ready, as under systemd. It is long because the node first checks its whole database. */
const START_MS = 900_000
/** How long to wait for the node to stop: slightly longer than launchd waits before killing it. */
const STOP_MS = (LAUNCHD_STOP_TIMEOUT_S + 10) * 1000
const SUDO = ['sudo', '-p', 'Password of %p, to change the service of populi: ']

export interface LaunchdHost extends ServiceHost {
  readonly user: string
  readonly home: string
  connect(dataDir: string): Pick<Client<typeof UPGRADE_CALLS>, 'status' | 'stop'>
}

export class LaunchdService implements ServiceManager {
  private readonly host: LaunchdHost
  private readonly label: string
  private readonly target: string
  private readonly unitPath: string

  constructor(host: LaunchdHost) {
    this.host = host
    // The label includes the uid, because the daemons of all accounts share one folder.
    this.label = `populi.node.${host.uid}`
    this.target = `system/${this.label}`
    this.unitPath = join(host.unitFolder, `${this.label}.plist`)
  }

  blocker(): CodedError | undefined {
    return errorIfUnderSudo(this.host)
  }

  async install(dataDir: string): Promise<InstalledService> {
    const blocker = this.blocker()
    if (blocker !== undefined) throw blocker
    await this.check(dataDir)
    const before = await this.installed()
    if (before !== undefined && before.dataDir !== dataDir)
      throw new CodedError('service.other_folder', { path: before.dataDir })
    const isRunning = await this.isServed(dataDir)
    const { user, home, env } = this.host
    const program = this.host.program()
    const text = renderLaunchdPlist({
      label: this.label,
      user,
      home,
      program,
      dataDir,
      searchPath: env['PATH'] ?? '',
    })
    const isChanged = text !== before?.text
    if (isChanged) await this.write({ text, dataDir })
    const view = isRunning ? await this.view(dataDir) : await this.start(dataDir)
    return { ...view, needsRestart: isRunning && isChanged }
  }

  async status(): Promise<ServiceView | undefined> {
    const daemon = await this.installed()
    return daemon && this.view(daemon.dataDir)
  }

  async check(dataDir: string): Promise<void> {
    await this.host.settings(dataDir)
  }

  async restart(): Promise<ServiceView> {
    const { dataDir } = await this.requireInstalled()
    await this.isServed(dataDir)
    return this.start(dataDir)
  }

  async stop(): Promise<void> {
    const { dataDir } = await this.requireInstalled()
    const pid = await readNodePid(this.host, dataDir)
    // If the node does not answer, unload the job. Otherwise launchd would restart it.
    if (pid === undefined || pid !== (await this.job())?.pid) return this.unload()
    await this.host.connect(dataDir).stop()
    await this.untilStopped(async () => (await this.job())?.pid !== pid)
  }

  async remove(): Promise<void> {
    await this.requireInstalled()
    await this.unload()
    await this.sudo('rm', '-f', this.unitPath)
    await syncPath(this.host.unitFolder)
  }

  /** Whether the node is running under this service. @throws CodedError `service.node_runs` if a node outside the service uses `dataDir`. */
  private async isServed(dataDir: string): Promise<boolean> {
    const pid = await readNodePid(this.host, dataDir)
    if (pid !== undefined && pid !== (await this.job())?.pid)
      throw new CodedError('service.node_runs', { path: dataDir })
    return pid !== undefined
  }

  /** Installs the plist as root with mode 644. launchd rejects a plist that root does not own or that others can write. */
  private async write({ text, dataDir }: ServiceFile): Promise<void> {
    const draft = join(dataDir, `${this.label}.plist`)
    await writeFile(draft, text)
    try {
      await this.sudo('install', '-m', '644', '-o', '0', '-g', '0', draft, this.unitPath)
      await Promise.all([this.unitPath, this.host.unitFolder].map(syncPath))
    } finally {
      await rm(draft, { force: true })
    }
  }

  /** Reloads the job, because launchd reads the plist only on load. @throws CodedError `service.not_started` */
  private async start(dataDir: string): Promise<ServiceView> {
    await this.unload()
    // Create the log first, because launchd would make it readable by other accounts.
    await appendFile(nodeLogPath(dataDir), '', { mode: 0o600 })
    await this.sudo('launchctl', 'enable', this.target)
    await this.sudo('launchctl', 'bootstrap', 'system', this.unitPath)
    // A newly loaded job sometimes does not start despite `RunAtLoad`. `kickstart` has no effect on a running job.
    await this.sudo('launchctl', 'kickstart', this.target)
    await this.until(START_MS, async () => (await this.view(dataDir)).state !== 'starting')
    const view = await this.view(dataDir)
    if (view.state === 'running') return view
    const { failure: reason = `it is ${view.state}`, log } = view
    const next = 'correct the cause, then run `populi service install` again'
    throw new CodedError('service.not_started', { reason, next, log })
  }

  /** Waits until the job is gone: `bootout` returns while the node is still stopping, and the job cannot be reloaded until the node has exited. */
  private async unload(): Promise<void> {
    if ((await this.job()) === undefined) return
    await this.sudo('launchctl', 'bootout', this.target).catch((thrown: unknown) => {
      // Some macOS versions report EINPROGRESS while the node is still stopping.
      if (!String(thrown).includes('now in progress')) throw thrown
    })
    await this.untilStopped(async () => (await this.job()) === undefined)
  }

  private async view(dataDir: string): Promise<ServiceView> {
    const job = await this.job()
    const state = await this.stateOf(job, dataDir)
    return {
      state,
      dataDir,
      unitPath: this.unitPath,
      pid: job?.pid,
      sinceUnixMs: undefined,
      restarts: Math.max(0, (job?.runs ?? 0) - 1),
      failure:
        state === 'restarting' ? ((await lastErrorIn(nodeLogPath(dataDir))) ?? job?.failure) : undefined,
      startsAtBoot: true,
      log: quoteForShell(['tail', '-n', '50', nodeLogPath(dataDir)]),
    }
  }

  /** Determines the service's state. launchd cannot tell whether the node is ready, so this also queries the node. */
  private async stateOf(job: LaunchdJob | undefined, dataDir: string): Promise<ServiceView['state']> {
    if (job === undefined) return 'stopped'
    if (job.pid !== undefined)
      return job.pid === (await readNodePid(this.host, dataDir).catch(() => undefined))
        ? 'running'
        : 'starting'
    if (job.failure !== undefined) return 'restarting'
    return job.runs === 0 ? 'starting' : 'stopped'
  }

  /** Reads the job's state from `launchctl print`; `undefined` if the job is not loaded. */
  private async job(): Promise<LaunchdJob | undefined> {
    const { code, stdout } = await this.host.call(['launchctl', 'print', this.target])
    return code === 0 ? parseLaunchdJob(stdout) : undefined
  }

  private installed(): Promise<ServiceFile | undefined> {
    return readServiceFile(this.unitPath, dataDirOfPlist)
  }

  private async requireInstalled(): Promise<ServiceFile> {
    const daemon = await this.installed()
    if (daemon === undefined) throw new CodedError('service.absent')
    return daemon
  }

  /** Polls `isDone` for up to `withinMs`. @returns whether it became true in time. */
  private async until(withinMs: number, isDone: () => Promise<boolean>): Promise<boolean> {
    for (let waitedMs = 0; !(await isDone()); waitedMs += POLL_MS) {
      if (waitedMs >= withinMs) return false
      await this.host.pause(POLL_MS)
    }
    return true
  }

  /** @throws CodedError `operation.timeout` */
  private async untilStopped(isStopped: () => Promise<boolean>): Promise<void> {
    if (!(await this.until(STOP_MS, isStopped)))
      throw new CodedError('operation.timeout', { what: 'stopping the service', ms: STOP_MS })
  }

  /** @throws CodedError `service.command_failed` */
  private sudo(...argv: readonly string[]): Promise<void> {
    return runServiceCommand(this.host, [...SUDO, ...argv], ['sudo', ...argv])
  }
}

/** Extracts the node's fatal error from its log. `populi up` prints it as plain text after the last JSON line. */
async function lastErrorIn(log: string): Promise<string | undefined> {
  const lines = (await readFile(log, 'utf8').catch(() => '')).trimEnd().split('\n')
  const plain = lines.slice(lines.findLastIndex((line) => line.startsWith('{')) + 1)
  return plain.findLast((line) => line.startsWith('populi: '))?.slice('populi: '.length)
}
