/**
 * Tries NVIDIA's driver as a task meets it, in a new process. The probe that keeps NVML open goes on working after the driver's files were
 * updated, and after a resume that has broken CUDA (docs/gpu.mdx of Ollama). The process ends at once, because it would keep `nvidia_uvm`
 * from being reloaded.
 */
import { uptime } from 'node:os'
import { dirname, join } from 'node:path'
import { LIMITS, type Logger } from '../base/index.ts'
import { DEFAULT_NVML_LIBRARY } from './driver-client.ts'
import type { DriverSample } from './driver-sample.ts'
import { ProbeProcess } from './probe-process.ts'

const RETRY_MS = 30_000
/** Smaller differences between the two clocks come from reading them one after the other. */
const SUSPEND_MS_MIN = 2000

/** Both count from the boot, and only `bootMs` includes suspends. */
const readClocks = () => ({ bootMs: uptime() * 1000, awakeMs: Number(process.hrtime.bigint()) / 1e6 })

export type CudaFailure = 'gpu_cuda_failed' | 'gpu_driver_updated'

const FAILURES: Partial<Record<DriverSample['state'], CudaFailure>> = {
  unusable: 'gpu_cuda_failed',
  outdated: 'gpu_driver_updated',
}

interface CudaCheckInit {
  readonly nvmlLibrary: string | undefined
  /** The interval of checks that no task has asked for. GPUs that can sleep get none. */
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
  private suspendedMs = 0
  private checkedAtMs: number
  private checking = Promise.resolve()
  /** Stays true while a probe hangs in the driver, so that no second one is started. */
  private hasProbe = false

  constructor(init: CudaCheckInit) {
    this.init = init
    this.readClocks = init.readClocks ?? readClocks
    this.checkedAtMs = this.readClocks().bootMs
  }

  /** Resolves when `failure` is up to date. Concurrent callers share one check. Never rejects. */
  check(): Promise<void> {
    if (!this.hasProbe) {
      const { bootMs, awakeMs } = this.readClocks()
      this.suspendedMs = bootMs - awakeMs
      this.checkedAtMs = bootMs
      this.checking = this.probe()
    }
    return this.checking
  }

  /** Checks after a resume, and periodically. */
  async checkIfDue(): Promise<void> {
    const { everyMs, canSleep } = this.init
    const { bootMs, awakeMs } = this.readClocks()
    const hasResumed = bootMs - awakeMs - this.suspendedMs >= SUSPEND_MS_MIN
    const ageMs = bootMs - this.checkedAtMs
    if (hasResumed || (this.failure && ageMs >= RETRY_MS) || (ageMs >= everyMs && !canSleep()))
      await this.check()
  }

  private async probe(): Promise<void> {
    const { nvmlLibrary = DEFAULT_NVML_LIBRARY, logger, onChange } = this.init
    const probe = new ProbeProcess({ nvmlLibrary, cudaLibrary: findCudaLibrary(nvmlLibrary) }, logger)
    this.hasProbe = true
    const { state } = await probe.ask(LIMITS.gpuAnswerMsMax, false)
    probe.kill()
    if (state === 'silent') {
      void probe.ended.then(() => {
        this.hasProbe = false
      })
      return
    }
    this.hasProbe = false
    this.failure = FAILURES[state]
    onChange()
  }
}
