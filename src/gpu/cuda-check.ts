/**
 * After a resume from suspend, NVIDIA's driver can refuse every CUDA program while NVML still answers (docs/gpu.mdx of Ollama). So CUDA
 * is initialised once after each resume. A process of its own does that and ends, because it would keep `nvidia_uvm` from being reloaded.
 */
import { uptime } from 'node:os'
import { dirname, join } from 'node:path'
import { LIMITS, type Logger } from '../base/index.ts'
import { ProbeProcess } from './probe-process.ts'

const RETRY_MS = 30_000
/** Smaller differences between the two clocks come from reading them one after the other. */
const SUSPEND_MS_MIN = 2000

/** Both count from the boot, and only `bootMs` includes suspends. */
const readClocks = () => ({ bootMs: uptime() * 1000, awakeMs: Number(process.hrtime.bigint()) / 1e6 })

interface CudaCheckInit {
  /** The setting `gpu.nvmlLibrary`. CUDA's library lies beside it. */
  readonly nvmlLibrary: string | undefined
  readonly logger: Logger
  readonly onChange: () => void
  readonly readClocks?: typeof readClocks
}

export class CudaCheck {
  hasFailed = false
  private readonly init: CudaCheckInit
  private suspendedMs = 0
  private retryAtMs = Number.POSITIVE_INFINITY
  private checking = Promise.resolve()
  /** Stays true while a probe hangs in the driver, so that no second one is started. */
  private hasProbe = false

  constructor(init: CudaCheckInit) {
    this.init = init
  }

  /** Resolves when `hasFailed` is up to date, which is usually at once. Never rejects. */
  checkIfDue(): Promise<void> {
    const { bootMs, awakeMs } = (this.init.readClocks ?? readClocks)()
    const hasResumed = bootMs - awakeMs - this.suspendedMs >= SUSPEND_MS_MIN
    if (!this.hasProbe && (hasResumed || bootMs >= this.retryAtMs)) {
      this.suspendedMs = bootMs - awakeMs
      this.retryAtMs = bootMs + RETRY_MS
      this.checking = this.check()
    }
    return this.checking
  }

  private async check(): Promise<void> {
    const { nvmlLibrary = '', logger, onChange } = this.init
    const probe = new ProbeProcess({ cudaLibrary: join(dirname(nvmlLibrary), 'libcuda.so.1') }, logger)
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
    this.hasFailed = state === 'unusable'
    if (!this.hasFailed) this.retryAtMs = Number.POSITIVE_INFINITY
    onChange()
  }
}
