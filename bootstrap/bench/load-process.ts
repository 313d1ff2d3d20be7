/** The bench's side of a load process. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { BenchFailure } from './bench-failure.ts'
import { CalledProcess } from './called-process.ts'
import type { Measured, Recovery } from './load.ts'
import type { LockServiceSpec } from './lock-service.ts'
import { TODAY } from './sources.ts'

export type LoadCall =
  | { readonly type: 'open'; readonly spec: LockServiceSpec }
  | {
      readonly type: 'measure'
      readonly clients: number
      readonly warmUpMs: number
      readonly measureMs: number
    }
  | { readonly type: 'grant'; readonly clients: number; readonly count: number }
  | { readonly type: 'start'; readonly clients: number }
  | { readonly type: 'watch'; readonly server: number }
  | { readonly type: 'recovered' }
  | { readonly type: 'stop' }

/** Far longer than an election, and than the longest pause between two dials. */
const TIMEOUT_MS = 60_000

export class LoadProcess {
  private readonly process: CalledProcess<LoadCall>

  private constructor(root: string) {
    this.process = new CalledProcess<LoadCall>(pathToFileURL(join(root, 'bootstrap/bench/load-main.ts')))
  }

  /** @param root of the sources from which the process runs. */
  static async start(spec: LockServiceSpec, root = TODAY.root): Promise<LoadProcess> {
    const load = new LoadProcess(root)
    try {
      await load.process.call({ type: 'open', spec })
    } catch (failure) {
      await load.process.kill('SIGTERM')
      throw failure
    }
    return load
  }

  get pid(): number {
    return this.process.pid
  }

  measure(clients: number, warmUpMs: number, measureMs: number): Promise<Measured> {
    return this.process.call({ type: 'measure', clients, warmUpMs, measureMs }) as Promise<Measured>
  }

  async grant(clients: number, count: number): Promise<void> {
    await this.process.call({ type: 'grant', clients, count })
  }

  /** As `Load.warmUp`. */
  async startLoad(clients: number): Promise<void> {
    await this.callInTime({ type: 'start', clients }, 'connect to every server and get a grant')
  }

  async watch(server: number): Promise<void> {
    await this.process.call({ type: 'watch', server })
  }

  recovered(): Promise<Recovery> {
    const goal = 'lose its connection to the killed server and get a grant from another one'
    return this.callInTime({ type: 'recovered' }, goal) as Promise<Recovery>
  }

  async stopLoad(): Promise<void> {
    await this.process.call({ type: 'stop' })
  }

  async end(): Promise<void> {
    await this.process.end()
  }

  private callInTime(call: LoadCall, goal: string): Promise<unknown> {
    const late = new Promise<never>((_, reject) => {
      const failure = new BenchFailure(`the load process did not ${goal} within ${TIMEOUT_MS} ms`)
      setTimeout(() => reject(failure), TIMEOUT_MS).unref()
    })
    return Promise.race([this.process.call(call), late])
  }
}
