/**
 * Tries NVIDIA's driver as a task meets it, in a new process. The probe that keeps NVML open goes on working after the driver's files were
 * updated, and after a resume that has broken CUDA (docs/gpu.mdx of Ollama). The process ends at once, because it would keep `nvidia_uvm`
 * from being reloaded.
 *
 * A check takes longer than the rest of a task's start. So a task waits for one only if the last one may no longer hold (ADR 0154).
 */
import { statSync } from 'node:fs'
import { uptime } from 'node:os'
import { dirname, join } from 'node:path'
import { LIMITS, type Logger, tryOrUndefined } from '../base/index.ts'
import { DEFAULT_NVML_LIBRARY } from './driver-client.ts'
import type { DriverSample } from './driver-sample.ts'
import { ProbeProcess } from './probe-process.ts'

const RETRY_MS = 30_000
/** Smaller differences between the two clocks come from reading them one after the other. */
const SUSPEND_MS_MIN = 2000

/** Both count from the boot, and only `bootMs` includes suspends. */
const readClocks = () => ({ bootMs: uptime() * 1000, awakeMs: Number(process.hrtime.bigint()) / 1e6 })

const DRIVER_LIBRARY = /\/lib(cuda|nvidia-)[^/]*$/
/** These change when other libraries take the place of the loaded ones, the second on NixOS, and when CUDA's kernel module is unloaded. */
const DRIVER_PATHS = ['/etc/ld.so.cache', '/run/opengl-driver', '/sys/module/nvidia_uvm', '/dev/nvidia-uvm']

function stampFile(path: string): string | undefined {
  const stats = tryOrUndefined(() => statSync(path, { throwIfNoEntry: false }))
  return stats && `${stats.ino} ${stats.isFile() && stats.ctimeMs}`
}

export type CudaFailure = 'gpu_cuda_failed' | 'gpu_driver_updated'

const FAILURES: Partial<Record<DriverSample['state'], CudaFailure>> = {
  unusable: 'gpu_cuda_failed',
  outdated: 'gpu_driver_updated',
}

interface CudaCheckInit {
  readonly nvmlLibrary: string | undefined
  /** How long a check holds. GPUs that can sleep get the next one only for a task. */
  readonly everyMs: number
  readonly canSleep: () => boolean
  readonly logger: Logger
  readonly onChange: () => void
  readonly readClocks?: typeof readClocks
}

/** @param nvmlLibrary the setting `gpu.nvmlLibrary`. CUDA's library lies beside it. */
export const findCudaLibrary = (nvmlLibrary = DEFAULT_NVML_LIBRARY): string =>
  join(dirname(nvmlLibrary), 'libcuda.so.1')

export class CudaCheck {
  failure: CudaFailure | undefined
  private readonly init: CudaCheckInit
  private readonly readClocks: typeof readClocks
  private suspendedMs: number
  private checkedAtMs = Number.NEGATIVE_INFINITY
  /** The driver's files as the last check found them. `undefined` unless it has ended and passed. */
  private passed: ReadonlyMap<string, string | undefined> | undefined
  private checking = Promise.resolve()
  /** Stays true while a probe hangs in the driver, so that no second one is started. */
  private hasProbe = false

  constructor(init: CudaCheckInit) {
    this.init = init
    this.readClocks = init.readClocks ?? readClocks
    const { bootMs, awakeMs } = this.readClocks()
    this.suspendedMs = bootMs - awakeMs
  }

  /** Resolves when `failure` holds for a command that starts now. Never rejects. */
  async checkForTask(): Promise<void> {
    const isSame = this.passed?.entries().every(([path, stamp]) => stampFile(path) === stamp)
    if (!isSame || this.hasResumed || (this.init.canSleep() && this.ageMs >= this.init.everyMs))
      await this.check()
  }

  /** Checks at the start, after a resume, and periodically. */
  async checkIfDue(): Promise<void> {
    const { everyMs, canSleep } = this.init
    if (this.hasResumed || (this.failure && this.ageMs >= RETRY_MS)) await this.check()
    else if (this.ageMs >= everyMs && !canSleep()) await this.probeOnce()
  }

  /** Makes the next task wait for a check, as after a critical error of a card. */
  forget(): void {
    this.passed = undefined
  }

  private get ageMs(): number {
    return this.readClocks().bootMs - this.checkedAtMs
  }

  private get hasResumed(): boolean {
    const { bootMs, awakeMs } = this.readClocks()
    return bootMs - awakeMs - this.suspendedMs >= SUSPEND_MS_MIN
  }

  private check(): Promise<void> {
    this.forget()
    return this.probeOnce()
  }

  /** Concurrent callers share one probe. */
  private probeOnce(): Promise<void> {
    if (!this.hasProbe) {
      const { bootMs, awakeMs } = this.readClocks()
      this.suspendedMs = bootMs - awakeMs
      this.checkedAtMs = bootMs
      this.checking = this.probe()
    }
    return this.checking
  }

  private async probe(): Promise<void> {
    const { nvmlLibrary = DEFAULT_NVML_LIBRARY, logger, onChange } = this.init
    const probe = new ProbeProcess({ nvmlLibrary, cudaLibrary: findCudaLibrary(nvmlLibrary) }, logger)
    this.hasProbe = true
    const { state } = await probe.ask(LIMITS.gpuAnswerMsMax, false)
    // Reading the memory map of a process that hangs in the driver can hang too.
    const libraries =
      state === 'silent' ? [] : probe.listLibraries().filter((path) => DRIVER_LIBRARY.test(path))
    probe.kill()
    this.forget()
    if (state === 'silent') {
      void probe.ended.then(() => {
        this.hasProbe = false
      })
      return
    }
    this.hasProbe = false
    this.failure = FAILURES[state]
    if (this.failure === undefined && libraries.length > 0)
      this.passed = new Map([...libraries, ...DRIVER_PATHS].map((path) => [path, stampFile(path)]))
    onChange()
  }
}
