/** Gives a running command advice when it leaves its GPUs unused, or computes on one that it was not given (ADR 0146). */
import { type BootMs, type ExecutionId, formatFirstFew, isEndless, LIMITS } from '../../base/index.ts'
import { type Advice, isInteractive, isPlaceholder, type OfferRecord } from '../../task/index.ts'
import { executionIdOf } from '../worker/execution-spec.ts'
import type { AdvisableCommand } from '../worker/gpu-advice.ts'
import { computesOn, GpuUseJudge, type ProcessJudge } from './gpu-use.ts'
import type { Gpu } from './inventory.ts'
import { explainUnusedGpu } from './unused-gpu-cause.ts'

interface GpuUseMonitorInit {
  readonly node: string
  readonly listCommands: () => readonly AdvisableCommand[]
  readonly uuidsOf: (execution: ExecutionId) => readonly string[]
  readonly tasksOn: (uuid: string) => readonly string[]
  readonly isModelServer: (taskId: string) => boolean
  readonly pidsOf: (execution: ExecutionId) => readonly number[]
  /** The execution that the variables of a process name. */
  readonly executionOf: (pid: number) => string | undefined
  readonly readArguments: (pid: number) => readonly string[]
  readonly listLibraries: (pid: number) => readonly string[]
}

/** A command with more processes has workers that have loaded the same libraries. */
const INSPECTED_PROCESSES_MAX = 16
const NO_LOAD = `it has opened a GPU, but the driver measures no load there. Check that the model and its data are moved there`

export class GpuUseMonitor {
  private readonly init: GpuUseMonitorInit
  private readonly judges = new Map<ExecutionId, GpuUseJudge>()
  /** Each GPU at its last probe, with the executions of its processes. */
  private readonly last = new Map<
    string,
    { gpu: Gpu; owners: ReadonlyMap<number, ExecutionId | undefined> }
  >()

  constructor(init: GpuUseMonitorInit) {
    this.init = init
  }

  /** Whether a command awaits its verdict, so that GPUs must be probed although they could sleep. */
  get needsProbes(): boolean {
    return this.init.listCommands().some((command) => {
      const judge = this.judges.get(executionIdOf(command.record))
      return this.isJudged(command) && judge?.verdict === undefined && judge?.usesAll !== true
    })
  }

  /** @param gpus all GPUs of one driver. @param cuda the newest version of CUDA that it runs. */
  observe(gpus: readonly Gpu[], cuda: string | undefined, now: BootMs): void {
    const commands = this.init.listCommands()
    const earlier = new Map(this.last)
    for (const gpu of gpus) this.last.set(gpu.uuid, { gpu, owners: this.findOwners(gpu, commands) })
    const owners = new Map(gpus.flatMap(({ uuid }) => [...(this.last.get(uuid)?.owners ?? [])]))
    const judged = commands.filter((one) => this.isJudged(one)).map(({ record }) => executionIdOf(record))
    for (const execution of this.judges.keys()) if (!judged.includes(execution)) this.judges.delete(execution)
    for (const command of commands) {
      const { record, isStarted } = command
      const execution = executionIdOf(record)
      const uuids = this.init.uuidsOf(execution)
      const own = gpus.filter(({ uuid }) => uuids.includes(uuid))
      const whose: ProcessJudge = (pid) =>
        owners.get(pid) && (owners.get(pid) === execution ? 'own' : 'other')
      const taken = gpus.find((gpu) => !own.includes(gpu) && computesOn(gpu, whose))
      if (record.advice?.advice === 'gpu_taken') command.advise(record.advice)
      else if (taken !== undefined) command.advise(this.describeTaken(taken))
      else if (!judged.includes(execution)) command.advise(undefined)
      else if (own.length === uuids.length) {
        const before = own.map((gpu) => earlier.get(gpu.uuid)?.gpu ?? gpu)
        const judge = this.judges.get(execution) ?? new GpuUseJudge(before, now, readVerdict(record))
        this.judges.set(execution, judge)
        const pids = judge.usesAll ? [] : this.init.pidsOf(execution).slice(0, INSPECTED_PROCESSES_MAX)
        judge.observe(own, whose, !isStarted || pids.some((pid) => this.isSetup(pid)), now)
        const { verdict } = judge
        const isNew = verdict === 'gpu_unused' && verdict !== record.advice?.advice
        const libraries = isNew ? pids.flatMap((pid) => this.init.listLibraries(pid)) : []
        const adviceDetail = judge.hasOpenedAll
          ? NO_LOAD
          : explainUnusedGpu(libraries, { kind: own[0]?.kind, cuda })
        command.advise(verdict && { advice: verdict, ...(adviceDetail && { adviceDetail }) })
      }
    }
  }

  /** Shells, servers and tasks that people work in are meant to wait. */
  private isJudged({ record }: AdvisableCommand): boolean {
    const { work, resources, wasEntered, advice } = record
    const waits =
      isEndless(resources) ||
      this.init.isModelServer(String(record.taskId)) ||
      wasEntered ||
      isPlaceholder(record)
    if (work === undefined || isInteractive(work) || waits || advice?.advice === 'gpu_taken') return false
    return this.init.uuidsOf(executionIdOf(record)).length > 0
  }

  /** A setup and the installation of local packages run in a shell, which then becomes the command. */
  private isSetup(pid: number): boolean {
    const [, option, script] = this.init.readArguments(pid)
    return option === '-c' && script?.endsWith('exec "$@"') === true
  }

  private findOwners(gpu: Gpu, commands: readonly AdvisableCommand[]): Map<number, ExecutionId | undefined> {
    const { pidsOf, executionOf } = this.init
    const find = (pid: number): ExecutionId | undefined => {
      const marked = executionOf(pid)
      const command = commands.find(({ executions }) =>
        executions.some((one) => one === marked || pidsOf(one).includes(pid)),
      )
      // The process may have ended since the probe.
      return command ? executionIdOf(command.record) : this.last.get(gpu.uuid)?.owners.get(pid)
    }
    return new Map([...(gpu.computing ?? []), ...(gpu.drawing ?? [])].map(({ pid }) => [pid, find(pid)]))
  }

  private describeTaken({ uuid, name, facts }: Gpu): Advice {
    const tasks = this.init.tasksOn(uuid).map((id) => `task ${id}`)
    const whom = tasks.length > 0 ? ` from ${formatFirstFew(tasks)}` : ', which no task held'
    const detail = `it took GPU ${facts.index} of ${this.init.node} (${name})${whom}. Ask for GPUs with \`--gpus\`, and do not set \`CUDA_VISIBLE_DEVICES\` in the program`
    return { advice: 'gpu_taken', adviceDetail: detail.slice(0, LIMITS.adviceDetailCharsMax) }
  }
}

const readVerdict = ({ advice: { advice } = {} }: OfferRecord): GpuUseJudge['verdict'] =>
  advice === 'gpu_unused' || advice === 'gpu_partly_used' ? advice : undefined
