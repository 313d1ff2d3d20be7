import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { LIMITS, type Logger, toCodedError, validateDecoded } from '../base/index.ts'
import { listLoadedLibraries, NODE_FLAGS } from '../os/index.ts'
import type { DriverLibraries } from './cuda-driver.ts'
import { type DriverSample, driverSampleSchema } from './driver-sample.ts'
import type { NvmlPaths } from './nvml-driver.ts'

/** The path of the probe's entry point. Its extension is `.ts` in the repository and `.js` in the published package. */
const PROGRAM = fileURLToPath(new URL(`./probe-main${import.meta.url.slice(-3)}`, import.meta.url))
/** A small heap is enough, because the probe accumulates no data. */
const SMALL_HEAP = ['--max-semi-space-size=1', '--max-old-space-size=64']

export type ProbeSource = NvmlPaths | { readonly amdRoot: string } | DriverLibraries

/** One probe process, which serves one request at a time. */
export class ProbeProcess {
  /** Resolves when the probe process has exited or failed to start. Never rejects. */
  readonly ended: Promise<void>
  private readonly child: ChildProcess
  private answer: ((sample: DriverSample) => void) | undefined
  private stderrTail = ''
  private wasKilled = false

  constructor(source: ProbeSource, logger: Logger) {
    this.child = spawn(process.execPath, [...NODE_FLAGS, ...SMALL_HEAP, PROGRAM, JSON.stringify(source)], {
      // In its own session, the probe does not receive the Ctrl-C that is meant for the node.
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      serialization: 'json',
    })
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderrTail = `${this.stderrTail}${text}`.slice(-LIMITS.gpuTextCharsMax)
    })
    this.child.on('message', (message) => this.answer?.(received(message)))
    this.ended = new Promise((resolve) => {
      const end = (how: string): void => {
        this.answer?.({ state: 'silent', reason: `the probe ${how}` })
        if (!this.wasKilled) logger.warn({ how, text: this.stderrTail }, 'the GPU probe failed')
        resolve()
      }
      this.child.on('error', (error) => end(`cannot be started: ${error.message.slice(0, 200)}`))
      this.child.on('close', (code, signal) => end(`ended with ${signal ?? `code ${code}`}`))
    })
  }

  /** Never rejects. If the probe ends or does not answer in time, the result is `silent`. */
  async ask(answerMsMax: number, isForProof: boolean): Promise<DriverSample> {
    const { promise, resolve } = Promise.withResolvers<DriverSample>()
    this.answer = resolve
    const overdue = setTimeout(
      () => resolve({ state: 'silent', reason: `no answer within ${answerMsMax} ms` }),
      answerMsMax,
    )
    // Ignore send errors: they mean that the probe has exited, which the `close` handler reports.
    this.child.send(isForProof ? 'proof' : 'poll', () => undefined)
    const sample = await promise
    clearTimeout(overdue)
    this.answer = undefined
    return sample
  }

  listLibraries(): readonly string[] {
    return this.child.pid === undefined ? [] : listLoadedLibraries(this.child.pid)
  }

  /** Kills and unrefs the probe, so that the node can exit even if the probe is stuck in the kernel. */
  kill(): void {
    this.wasKilled = true
    this.child.kill('SIGKILL')
    this.child.stderr?.destroy()
    this.child.unref()
    this.child.channel?.unref()
  }
}

function received(message: unknown): DriverSample {
  try {
    return validateDecoded(driverSampleSchema, message, 'answer of the GPU probe')
  } catch (thrown) {
    return { state: 'silent', reason: toCodedError(thrown).message.slice(0, LIMITS.gpuTextCharsMax) }
  }
}
