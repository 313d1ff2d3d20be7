/**
 * Lets a path that a tool has remembered lead into the task's own copy (ADR 0118). The worker chooses the path of each command after
 * its copy was filled, and mounts the copy there or lets the task wait for its turn.
 */

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import {
  CodedError,
  type ExecutionId,
  formatFirstFew,
  isAtOrBelow,
  isEndless,
  needsMount,
  notice,
  PROJECT_TOOLS,
  type Resources,
  readOutsidePaths,
  tryOrUndefined,
} from '../../../../base/index.ts'
import type { RunRequest } from '../../../../node/control/index.ts'
import { executionIdOf, type Host, type StepInit, type StepOutput } from '../../../../node/index.ts'
import { findOtherNvidiaCards, KeyedSerialQueue } from '../../../../os/index.ts'
import { type Command, commandOf, NO_FILE_PROGRESS, type WorkerTask } from '../../../../task/index.ts'
import { areOverlapping } from '../../core/index.ts'
import { locateInCopy } from '../../core/outside-layout.ts'
import { chooseRoot, findForbiddenCover, namesPath, planWithoutMount } from '../../core/same-path.ts'
import type { WorkerFiles } from '../worker-files.ts'
import { copyMissingBuilds } from './builds.ts'
import { commandText, mayRunProgram, type Place, readPathFacts, readProgram, usesDatabase } from './facts.ts'
import { type Findings, Inspection } from './inspection.ts'
import { CopyMounts, type MountBlocker, readMountSettings, resolveMountPoint } from './mounts.ts'
import { listInnerMounts, OutsideViews, readPlainOutsidePaths } from './outside-views.ts'
import { translateCommand } from './translation.ts'
import { DatabaseUsers, WaitingLines } from './turns.ts'
import { type View, viewSchema } from './views.ts'

interface Turn {
  readonly reason: 'copy_in_use' | 'database_in_use'
  readonly key: string
  readonly take: () => boolean | Promise<boolean>
}

const MOUNT_SETTINGS_POLL_MS = 10_000

const describeBlocker = ({ cause, hint }: MountBlocker): string => `${cause}; ${hint}`

/** Why a command gets no mount on any machine. @param text its words. */
function findOwnBlocker(resources: Resources | undefined, text: string): MountBlocker | undefined {
  const [program] = PROJECT_TOOLS.setuidPrograms.exec(text) ?? []
  if (program === undefined || resources?.same_path === true) return undefined
  return {
    cause: `${program} does not work beside such a mount`,
    hint: `run ${program} as a task of its own`,
  }
}

const NO_SAME_PATH: MountBlocker = { cause: 'the task has `--no-same-path`', hint: 'leave that out' }

/** @throws CodedError `files.no_same_path`, `files.no_outside_mount` if the task cannot get a mount that it needs. */
export function requireMount({ node }: Host, request: RunRequest): RunRequest {
  const { on, folder, argv = [], demand: { resources } = {} } = request
  if (!folder || !needsMount(resources)) return request
  const ofNode = node.membership.members().find(({ nodeId }) => nodeId === on)?.record?.no_mount
  if (on !== undefined && ofNode && resources?.same_path === true)
    throw new CodedError('files.no_same_path', {
      node: on,
      path: folder.origin ?? folder.path,
      cause: ofNode,
    })
  const own = resources?.no_same_path === true ? NO_SAME_PATH : findOwnBlocker(resources, argv.join(' '))
  const [cause, { mounted }] = [own ? describeBlocker(own) : ofNode, readOutsidePaths(resources)]
  if (!cause || mounted.length === 0) return request
  throw new CodedError('files.no_outside_mount', {
    node: on ?? 'a worker',
    path: formatFirstFew(mounted),
    cause,
  })
}

export class SamePath {
  private readonly host: Host
  private readonly files: Pick<WorkerFiles, 'findCopy' | 'reserveCopy'>
  private readonly mounts: CopyMounts
  private readonly outside: OutsideViews
  private readonly views = new Map<ExecutionId, View>()
  /** The views whose commands have ended. */
  private readonly finished = new Set<ExecutionId>()
  /** The last command of a shared copy removes the outside paths, so the next one must not prepare them meanwhile. */
  private readonly copyTurns = new KeyedSerialQueue()
  private readonly lines: WaitingLines
  private readonly databases = new DatabaseUsers()

  constructor(host: Host, files: SamePath['files']) {
    this.host = host
    this.files = files
    this.lines = new WaitingLines(host.scheduler)
    this.mounts = new CopyMounts(join(host.dataDir, 'files'))
    this.outside = new OutsideViews(host, this.mounts)
  }

  /** A failed trial is repeated only after a change, because AppArmor logs each. The fix takes two steps, so it is then repeated twice. */
  async watchMounts(): Promise<void> {
    const { mounts } = this
    const { config, scheduler, node, onStop } = this.host
    if (config.runsNoCommands || (await mounts.findBlocker()) === undefined) return
    node.membership.refreshRecord()
    let earlier = [readMountSettings(), readMountSettings()]
    const poll = async (): Promise<void> => {
      const now = readMountSettings()
      if (earlier.some((one) => one !== now)) await mounts.findBlocker()
      earlier = [...earlier.slice(1), now]
      if (mounts.blocker !== undefined) return
      stop()
      node.membership.refreshRecord()
    }
    const stop = scheduler.every(MOUNT_SETTINGS_POLL_MS, () => void poll())
    onStop(stop)
  }

  /** Why this machine cannot mount a copy, for its record. */
  get recordFields(): { readonly no_mount?: string } {
    return this.mounts.blocker ? { no_mount: describeBlocker(this.mounts.blocker) } : {}
  }

  /** Read this before a copy is filled, and pass it to `choosePath`. */
  get databaseEnds(): number {
    return this.databases.ends
  }

  /** Adds the paths at which a container or a sandbox shows the copy. */
  addMountPoints(record: WorkerTask, folders: readonly { path: string }[]): StepOutput['mounts'] {
    const view = this.views.get(executionIdOf(record))
    if (view?.mount === undefined) return folders
    const {
      copy,
      mount: { root, others },
    } = view
    const mounts = [root, ...others].map((target) => ({ target, isReadOnly: false }))
    return [
      ...folders.map((one) => (one.path === copy ? { ...one, mounts } : one)),
      ...this.listVolumes(record, view),
    ]
  }

  /** A guest's sandbox shows no outside path, so it has nothing to hide. */
  private listVolumes({ submitter }: WorkerTask, view: View): NonNullable<StepOutput['mounts']> {
    const shown = this.host.node.isGuest(submitter) ? { ...view, outside: undefined } : view
    const all = view.isConfined ? listInnerMounts(shown, () => this.mounts.emptyFolder) : []
    return Array.from(
      Map.groupBy(all, ({ source }) => source),
      ([path, mounts]) => ({
        path,
        isReadOnly: mounts.some(({ isReadOnly }) => isReadOnly),
        mounts: mounts.map(({ target, isReadOnly = false }) => ({ target, isReadOnly })),
      }),
    )
  }

  async mountReadOnly(record: WorkerTask, source: string, path: string): Promise<StepOutput['mounts']> {
    const [command, copy] = [record.work && commandOf(record.work), this.files.findCopy(record)?.folder]
    const isConfined = record.resources?.image !== undefined
    if (command === undefined || copy === undefined) return undefined
    if (!isConfined && (await this.checkMount(record, command))) return undefined
    const before: View = this.views.get(executionIdOf(record)) ?? { copy, isConfined, points: [] }
    const { mount = { root: copy, others: [] }, readOnly = [] } = before
    const view = { ...before, mount, readOnly: [...readOnly, { source, path }] }
    this.views.set(executionIdOf(record), view)
    return this.listVolumes(record, view).filter((one) => one.path === source)
  }

  waitForTurn({ reason, key, take }: Turn, { record, report, signal }: StepInit): Promise<void> {
    const tell = (): void => report({ ...NO_FILE_PROGRESS, waits: reason })
    return this.lines.wait(`${reason} ${key}`, executionIdOf(record), take, tell, signal)
  }

  /** @returns what the task has to wait for, unless it can start. @throws CodedError */
  async choosePath(record: WorkerTask, filledAt: number): Promise<Turn | undefined> {
    const { host } = this
    const command = record.work && commandOf(record.work)
    const [origin, filled] = [command?.files?.origin, this.files.findCopy(record)]
    if (command === undefined || origin === undefined || filled === undefined) return undefined
    const { folder: copy, copies = [copy], keep = [], remembered: mentioned = [] } = filled
    const [execution, program] = [executionIdOf(record), await readProgram(command, copy)]
    // A server never ends, and would lose its data if it left its copy.
    const mayWait = !isEndless(record.resources)
    const [key = '', group] = [copies[0], command.files?.shared ?? execution]
    if (
      mayWait &&
      usesDatabase(command, program, copy) &&
      !this.databases.enter(execution, key, group, filledAt)
    )
      return { reason: 'database_in_use', key, take: () => this.databases.enter(execution, key, group) }
    if (this.views.has(execution)) return undefined
    const isGuest = host.node.isGuest(record.submitter)
    const isConfined = isGuest || record.resources?.image !== undefined
    const unmounted: View = { copy, isConfined, points: [] }
    if (record.resources?.no_same_path === true)
      return this.show(record, command, unmounted, describeBlocker(NO_SAME_PATH))
    const alias =
      command.files?.alias && !this.checkOrigin(command.files.alias, isConfined)
        ? command.files.alias
        : undefined
    const place: Place = {
      copy,
      copies,
      keep,
      mentioned,
      origin,
      alias,
      searchPath: isConfined ? undefined : await this.readSearchPath(),
    }
    const facts = await readPathFacts(command, program, place, record.resources?.same_path === true)
    const { paths, mounted } = readPlainOutsidePaths(record)
    const chosen = chooseRoot(facts)
    // A script with `sudo` would fail under a mount that replaced words can do without.
    const avoidsMount =
      paths.length > 0 &&
      mounted.length === 0 &&
      chosen === undefined &&
      !isConfined &&
      (await mayRunProgram(command, place, PROJECT_TOOLS.setuidPrograms))
    const root = paths.length > 0 && !avoidsMount ? origin : chosen
    if (root === undefined)
      return this.show(record, command, unmounted, 'the command may run `sudo` or the like')
    const blocker =
      (root === origin && this.checkOrigin(origin, isConfined)) ||
      (!isConfined && (await this.checkMount(record, command)))
    if (blocker) {
      const plan = planWithoutMount(facts)
      if (plan !== 'refuse' && plan.copy === copy)
        return this.show(record, command, unmounted, describeBlocker(blocker))
      if (plan !== 'refuse' && mayWait)
        return {
          reason: 'copy_in_use',
          key: plan.copy,
          take: () => this.files.reserveCopy(record, plan.copy),
        }
      throw new CodedError('files.no_same_path', {
        node: host.identity.nodeId,
        path: root,
        cause: describeBlocker(blocker),
      })
    }
    // A guest could swap a folder of its other copy for a link while that is read. Without a build folder, the build tool says so itself.
    if (!isGuest)
      await copyMissingBuilds(place).catch((err: unknown) =>
        host.logger.warn({ err }, 'a build folder could not be copied'),
      )
    const others = copies.filter((one) => one !== root && one !== copy)
    const aliases = root === origin && alias !== undefined && !areOverlapping(alias, origin) ? [alias] : []
    return this.show(record, command, { ...unmounted, mount: { root, others: [...aliases, ...others] } })
  }

  /** Prepares what the command is to see. @param cause why it has no mount. */
  private async show(record: WorkerTask, command: Command, chosen: View, cause?: string): Promise<undefined> {
    const { paths, home } = readPlainOutsidePaths(record)
    const hasOutside = paths.length > 0 || home !== undefined
    if (!hasOutside && chosen.mount === undefined) return
    await this.copyTurns.run(chosen.copy, async () =>
      this.addView(
        record,
        hasOutside
          ? await this.outside.add(record, command, chosen, cause, this.isShared(record, chosen))
          : chosen,
      ),
    )
  }

  private addView(record: WorkerTask, view: View): void {
    this.views.set(executionIdOf(record), view)
    if (view.mount === undefined || view.isConfined) return
    const { mounts = [], links = [] } = view.outside ?? {}
    const folders = [
      view.mount.root,
      ...view.mount.others.filter((path) => !path.startsWith(this.host.dataDir)),
    ].filter((path) => !mounts.some(({ target }) => isAtOrBelow(path, target)))
    for (const path of [...folders, ...mounts.map(({ target }) => target)])
      view.points.push(...this.mounts.makeMountPoint(path))
    for (const { target } of links) view.points.push(...this.mounts.makeMountPoint(target, true))
  }

  private isShared(record: WorkerTask, { copy }: View): boolean {
    const own = executionIdOf(record)
    return [...this.views].some(
      ([other, view]) => other !== own && view.copy === copy && !this.finished.has(other),
    )
  }

  /** What `restore` needs after a restart of the node. */
  save(record: WorkerTask): string | undefined {
    const view = this.views.get(executionIdOf(record))
    return view && JSON.stringify(view)
  }

  restore(record: WorkerTask, saved = ''): void {
    const view = tryOrUndefined(() => viewSchema.parse(JSON.parse(saved)))
    if (view === undefined) return
    this.views.set(executionIdOf(record), view)
    this.mounts.hold(view.points)
  }

  private async readSearchPath(): Promise<string> {
    const { loginPath, config } = this.host
    await loginPath?.refresh()
    return config.commandsEnv['PATH'] ?? loginPath?.current ?? process.env['PATH'] ?? ''
  }

  private checkOrigin(origin: string, isConfined: boolean): MountBlocker | undefined {
    const check = (resolve: (path: string) => string): string | undefined =>
      findForbiddenCover(resolve(origin), { home: resolve(homedir()), dataDir: resolve(this.host.dataDir) })
    const cause = check(String) ?? (isConfined ? undefined : check(resolveMountPoint))
    return cause === undefined ? undefined : { cause, hint: 'move the folder' }
  }

  private async checkMount({ resources }: WorkerTask, command: Command): Promise<MountBlocker | undefined> {
    return findOwnBlocker(resources, commandText(command)) ?? (await this.mounts.findBlocker())
  }

  translate(record: WorkerTask, command: Command): Command {
    const copy = this.files.findCopy(record)?.folder
    if (copy === undefined) return command
    const isConfined = this.host.node.isGuest(record.submitter) || record.resources?.image !== undefined
    return translateCommand(
      record,
      this.views.get(executionIdOf(record)) ?? { copy, isConfined, points: [] },
      command,
    )
  }

  /** Lets a command see the copy of `record` at the chosen path. */
  wrap(record: WorkerTask, command: Command): Command {
    const view = this.views.get(executionIdOf(record))
    if (view?.mount === undefined) return command
    const {
      copy,
      mount: { root, others },
      isConfined,
      outside,
    } = view
    const { cwd: asked = copy, argv } = command
    const cwd = `${asked}/`.startsWith(`${copy}/`) ? join(root, relative(copy, asked)) : asked
    const env = {
      ...command.env,
      ...(command.env['GIT_CEILING_DIRECTORIES'] === dirname(copy) && {
        GIT_CEILING_DIRECTORIES: `${dirname(copy)}:${dirname(root)}`,
      }),
      ...(command.env['POPULI_SETUP_FOLDER'] === copy && { POPULI_SETUP_FOLDER: root }),
    }
    if (isConfined) return { ...command, cwd, env }
    // Another copy may have been evicted since.
    const paths = others.filter((path) => !path.startsWith(this.host.dataDir) || existsSync(path))
    const inner = listInnerMounts({ ...view, mount: { root, others: paths } }, () => this.mounts.emptyFolder)
    // Without the folder's own path, the links lie beside the copy.
    const links = (root === copy ? [] : (outside?.links ?? [])).map(({ path, target }) => ({
      source: locateInCopy(copy, path),
      target,
    }))
    const masks = this.listHiddenCards(record).map((target) => ({ source: '/dev/null', target }))
    const mounts = [...[root, ...paths].map((target) => ({ source: copy, target })), ...inner, ...masks]
    const wrapper = this.mounts.wrap(mounts, links, cwd, command.connection)
    return {
      ...command,
      argv: [...wrapper, ...argv],
      env: { ...env, POPULI_FOLDER: root, POPULI_FOLDER_ON_HOST: copy },
    }
  }

  /** The device files of the NVIDIA cards that the mount hides, so that no value of `CUDA_VISIBLE_DEVICES` leads to them (ADR 0154). */
  listHiddenCards(record: WorkerTask): readonly string[] {
    const { gpus, config } = this.host
    const execution = executionIdOf(record)
    const view = this.views.get(execution)
    if (view?.mount === undefined || view.isConfined) return []
    if (!gpus.inventory.some(({ kind }) => kind === 'nvidia')) return []
    const own = gpus.environmentOf(execution)['CUDA_VISIBLE_DEVICES']
    return findOtherNvidiaCards(own ? gpus.uuidsOf(execution) : [], config.gpuSystemRoot)
  }

  listWarnings(record: WorkerTask): string[] {
    return [...this.warnOfOtherFolder(record), ...(this.views.get(executionIdOf(record))?.warnings ?? [])]
  }

  private warnOfOtherFolder(record: WorkerTask): string[] {
    const { identity } = this.host
    const command = record.work && commandOf(record.work)
    const origin = command?.files?.origin
    const isMounted = this.views.get(executionIdOf(record))?.mount?.root === origin
    return command && origin && !isMounted && namesPath(command.argv.join(' '), origin)
      ? notice('files.other_folder', {
          subject: 'the command',
          place: `${origin}, which on ${identity.nodeId} is another folder than its copy`,
          effect: 'it is the copy',
        }).map(({ text }) => text)
      : []
  }

  private inspectionOf(record: WorkerTask): Inspection | undefined {
    const copy = this.files.findCopy(record)?.folder
    return copy === undefined
      ? undefined
      : new Inspection(this.host, record, copy, this.views.get(executionIdOf(record)))
  }

  watch(record: WorkerTask, command: Command): Command {
    return this.inspectionOf(record)?.begin(command) ?? command
  }

  /** Call it before the results of the ended command are collected. */
  async inspect({ record, command }: StepInit): Promise<Findings> {
    const { beganUnixMs } = this.files.findCopy(record) ?? {}
    if (command === undefined || beganUnixMs === undefined) return {}
    return (await this.inspectionOf(record)?.end(this.translate(record, command), beganUnixMs)) ?? {}
  }

  /** Call it when the command has ended, before its results are collected. Never rejects. */
  async finish(record: WorkerTask): Promise<void> {
    const [execution, view] = [executionIdOf(record), this.views.get(executionIdOf(record))]
    this.inspectionOf(record)?.remove()
    if (view?.outside === undefined) return
    await this.copyTurns.run(view.copy, () => {
      this.finished.add(execution)
      return this.outside.finish(record, view, this.isShared(record, view))
    })
  }

  forget(record: WorkerTask): void {
    const execution = executionIdOf(record)
    const { points = [], outside } = this.views.get(execution) ?? {}
    this.mounts.release(points, outside?.links.map(({ target }) => target) ?? [])
    this.finished.delete(execution)
    this.views.delete(execution)
    this.databases.leave(execution)
  }
}
