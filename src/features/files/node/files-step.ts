/**
 * The folder of an attempt. It is copied here before the command starts, while the lease is held and renewed. Once the command has
 * provably terminated, the files that it created or changed are stored for the submitter.
 */

import { EXIT_SIGNAL_BASE, keepsCopy, LIMITS, type Logger, toCodedError } from '../../../base/index.ts'
import type { ExecutionEnd } from '../../../exec/index.ts'
import {
  type AttemptStep,
  type EarlierOutput,
  StepFailure,
  type StepInit,
  type StepOutput,
  type TaskCopy,
} from '../../../node/index.ts'
import { readProcess } from '../../../os/index.ts'
import {
  type Outcome,
  type ReattachState,
  type StopCause,
  UNCOLLECTED_RESULTS,
  type WorkerTask,
} from '../../../task/index.ts'
import { listLivePaths } from './live/messages.ts'
import type { LiveSender } from './live/sender.ts'
import type { Locales, ProvidedLocale } from './locales.ts'
import type { SamePath } from './same-path/same-path.ts'
import type { CommandEnd, WorkerFiles } from './worker-files.ts'

/** Stop causes after which the task never runs again. After other causes it may rerun elsewhere, so saving its files does not wait for disk space. */
const FINAL_STOP_CAUSES: ReadonlySet<StopCause | 'stopped'> = new Set([
  'cancelled',
  'timeout',
  'idle',
  'deadline',
  'member-ended',
  'member-silent',
])

/** A shell returns this when TERM has ended it, whatever its program has done on that signal. */
const EXIT_CODE_OF_TERM = 143

/** Folder copy errors that would recur on any worker, so trying another worker is pointless. */
const PERMANENT_FOLDER_ERRORS: ReadonlySet<string> = new Set([
  'files.changed',
  'files.damaged',
  'files.forgotten',
  'files.no_outside_mount',
  'files.no_same_path',
  'files.same_name',
  'files.unreadable',
])

type End = Omit<CommandEnd, 'cause'>

export interface FilesStepParts {
  readonly files: Pick<
    WorkerFiles,
    | 'prefetch'
    | 'bring'
    | 'resume'
    | 'findCopy'
    | 'readSavedUnixMs'
    | 'moveIntoCopy'
    | 'listMounts'
    | 'collect'
    | 'finishSetup'
    | 'leave'
  >
  /** Absent in a simulation, like `sendLiveFiles`. */
  readonly samePath?: SamePath
  readonly locales?: Locales
  readonly sendLiveFiles?: (record: WorkerTask) => LiveSender
  readonly logger: Logger
}

export function listFilesSteps(parts: FilesStepParts, init: StepInit): readonly AttemptStep[] {
  if (init.command?.files !== undefined) return [new FilesStep(parts, init)]
  const { around } = init
  if (around === undefined) return []
  const start = async (): Promise<StepOutput> => ({
    ...enterCopy(parts, init),
    defaultEnv: (await provideLocale(parts, around))?.env,
  })
  return [{ phase: 'copy', start }]
}

async function provideLocale(
  { files, locales }: FilesStepParts,
  owner: WorkerTask,
): Promise<ProvidedLocale | undefined> {
  const copy = files.findCopy(owner)
  return copy && (await locales?.provide(owner, copy.folder))
}

/** Runs the command in its copy, or in that of the task around it. */
function enterCopy({ files, samePath }: FilesStepParts, init: StepInit): StepOutput {
  const owner = init.around ?? init.record
  const mounts = files.listMounts(owner)
  return {
    mounts: samePath?.addMountPoints(owner, mounts) ?? mounts,
    translate: (command) => {
      const translated = samePath?.translate(owner, command) ?? command
      return (init.around ? undefined : samePath?.watch(owner, translated)) ?? translated
    },
    wrap: (command) => {
      const inCopy = files.moveIntoCopy(init, command)
      return samePath?.wrap(owner, inCopy) ?? inCopy
    },
    hidesOtherCards: () => Boolean(samePath?.listHiddenCards(owner).length),
  }
}

function throwAsStepFailure(thrown: unknown): never {
  const { code, message } = toCodedError(thrown)
  throw new StepFailure(PERMANENT_FOLDER_ERRORS.has(code) ? 'spawn-failed' : 'files-missing', message, code)
}

class FilesStep implements AttemptStep {
  readonly phase = 'copy'
  private readonly parts: FilesStepParts
  private readonly init: StepInit
  private readonly unwanted = new AbortController()
  private hasStarted = false
  private stopped: StopCause | 'stopped' | undefined
  private locale: ProvidedLocale | undefined
  private live: LiveSender | undefined

  constructor(parts: FilesStepParts, init: StepInit) {
    this.parts = parts
    this.init = init
  }

  get savedUnixMs(): number | undefined {
    return this.parts.files.readSavedUnixMs(this.init.record)
  }

  prepare(): Promise<void> {
    return this.parts.files.prefetch(this.init).catch(throwAsStepFailure)
  }

  async start(): Promise<StepOutput> {
    this.hasStarted = true
    const notices = await this.fillCopy().catch(throwAsStepFailure)
    this.sendLiveFiles()
    const copy = this.parts.files.findCopy(this.init.record)
    this.locale = await provideLocale(this.parts, this.init.record)
    return {
      ...enterCopy(this.parts, this.init),
      defaultEnv: this.locale?.env,
      notices: notices.map((notice) => `populi: ${notice}\n`).join(''),
      copy: copy && this.describeCopy(copy.folder),
      saved: {
        copy: copy && { folder: copy.folder, git: copy.git, beganUnixMs: copy.beganUnixMs },
        paths: this.parts.samePath?.save(this.init.record),
      },
    }
  }

  /** Only a filled copy shows that its task has to wait for another. It is given up meanwhile, and filled again at the task's turn. */
  private async fillCopy(): Promise<readonly string[]> {
    const { files, samePath } = this.parts
    const { record } = this.init
    if (samePath === undefined) return await files.bring(this.init)
    for (;;) {
      const filledAt = samePath.databaseEnds
      const notices = await files.bring(this.init)
      const turn = await samePath.choosePath(record, filledAt)
      if (turn === undefined) return [...notices, ...samePath.listWarnings(record)]
      await files.leave(record)
      await samePath.waitForTurn(turn, this.init)
    }
  }

  resume({ copy, paths }: ReattachState): EarlierOutput | undefined {
    if (copy === undefined) return undefined
    const { files, samePath } = this.parts
    files.resume(this.init.record, copy)
    samePath?.restore(this.init.record, paths)
    // This also takes its database again.
    samePath?.choosePath(this.init.record, samePath.databaseEnds).catch(() => undefined)
    this.sendLiveFiles()
    return { copy: this.describeCopy(copy.folder) }
  }

  private describeCopy(folder: string): TaskCopy {
    const { samePath } = this.parts
    return {
      folder,
      mountReadOnly: async (source, path) => await samePath?.mountReadOnly(this.init.record, source, path),
    }
  }

  private sendLiveFiles(): void {
    const { purpose, record } = this.init
    if (listLivePaths(record.resources).length > 0 && purpose === 'attempt')
      this.live = this.parts.sendLiveFiles?.(record)
  }

  stop(cause: StopCause | 'stopped'): void {
    this.stopped ??= cause
    if (!FINAL_STOP_CAUSES.has(cause)) this.unwanted.abort()
  }

  cleanUp(outcome: Outcome, end: ExecutionEnd | undefined): Promise<Partial<Outcome>> | undefined {
    const { files, logger } = this.parts
    const { record, command } = this.init
    if (end !== undefined && !this.isKeptAfter(outcome)) return this.collect(outcome, end)
    // In a shared copy, even a command that never started may have to take the results of other members.
    if (end === undefined && this.hasStarted && command?.files?.shared !== undefined)
      return this.withLeftFiles(outcome, {})
    this.closeCopy(() => files.leave(record)).catch((err: unknown) =>
      logger.warn({ err }, 'the copy of a folder could not be released yet'),
    )
    return undefined
  }

  /** Ends all use of the copy. Its path and its database are free for the next task only after `release`. */
  private async closeCopy<Result>(release: () => Promise<Result>): Promise<Result> {
    await this.init.endGuestCommands()
    this.live?.stop()
    await this.parts.samePath?.finish(this.init.record)
    return await release().finally(() => this.parts.samePath?.forget(this.init.record))
  }

  private collect(
    outcome: Outcome,
    { termUnixMs, openAtSignal, isGpuHeld, remaining }: ExecutionEnd,
  ): Promise<Partial<Outcome>> {
    const mayStillWrite = (): boolean => remaining?.some(({ pid }) => readProcess(pid) !== undefined) ?? true
    // Any exit code may follow a handler's save, but no signal besides TERM. Python turns INT into an exception, and then dies of it.
    const { signal = 'SIGTERM', exitCode = 0 } = outcome
    const hasRaised = signal !== 'SIGTERM' || (exitCode > EXIT_SIGNAL_BASE && exitCode !== EXIT_CODE_OF_TERM)
    const end = {
      termUnixMs,
      openAtSignal,
      hasRaised,
      ...(!outcome.quiet && !isGpuHeld && { mayStillWrite }),
    }
    // A command that ended by itself just before a stop keeps its result.
    const isWanted =
      outcome.cause === 'exited' || this.stopped === undefined || FINAL_STOP_CAUSES.has(this.stopped)
    const isResult = isWanted && outcome.cause !== 'lease-lost'
    return isResult ? this.withFiles(outcome, end) : this.withLeftFiles(outcome, end)
  }

  /** With `--restart always`, the copy stays as it is unless it is certain that no attempt follows. */
  private isKeptAfter({ cause }: Outcome): boolean {
    const isLast = cause === 'cancelled' && (this.stopped === 'cancelled' || this.stopped === 'deadline')
    return keepsCopy(this.init.record.resources) && !isLast
  }

  private async withFiles(outcome: Outcome, end: End): Promise<Partial<Outcome>> {
    try {
      const { missed = [], findLeft } = (await this.parts.samePath?.inspect(this.init)) ?? {}
      // After a restart of the node, the step has not started.
      const { lacking = [] } = this.locale ?? (await provideLocale(this.parts, this.init.record)) ?? {}
      const files = await this.storeFiles({ ...outcome, ...end }, this.unwanted.signal)
      if (files === undefined) return {}
      const stays = [
        ...lacking.map((path) => ({ path, because: 'locale' })),
        ...((await findLeft?.()) ?? []),
        ...(files.stays ?? []),
      ].slice(0, LIMITS.placedNamesMax)
      return { files: { ...files, ...(stays.length > 0 && { stays }), ...(missed.length > 0 && { missed }) } }
    } catch (thrown) {
      const error = toCodedError(thrown)
      this.parts.logger.error({ err: error }, 'the files of a task are gone with its copy')
      // Fail the attempt: if the task completed without its results, it would never be rerun.
      return { cause: 'files-missing', error: error.message, errorCode: error.code }
    }
  }

  private async withLeftFiles(outcome: Outcome, end: End): Promise<Partial<Outcome>> {
    const files = await collectLeftFiles((...all) => this.storeFiles(...all), {
      ...end,
      exitCode: outcome.exitCode,
    })
    return files === undefined ? {} : { files }
  }

  private storeFiles(end: CommandEnd, signal: AbortSignal): Promise<Outcome['files']> {
    const { files } = this.parts
    const { purpose, record } = this.init
    return this.closeCopy(() =>
      purpose === 'preparation' ? files.finishSetup(record) : files.collect(record, end, signal),
    )
  }
}

/** Stores the files of an interrupted command for the user to download. */
export async function collectLeftFiles(
  collect: (end: CommandEnd, signal: AbortSignal) => Promise<Outcome['files']>,
  end: End = {},
): Promise<Outcome['files']> {
  try {
    const files = await collect({ ...end, cause: 'worker-restarted' }, AbortSignal.abort())
    return files?.files ? files : undefined
  } catch (thrown) {
    return toCodedError(thrown).code === 'files.forgotten' ? undefined : UNCOLLECTED_RESULTS
  }
}
