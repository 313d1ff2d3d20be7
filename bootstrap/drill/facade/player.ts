/**
 * A client of the façade. It sends requests to any node, repeats them until it gets an answer, and records everything.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../../../src/base/index.ts'
import type { HttpClient } from '../../testbeds/legacy/http-client.ts'
import { LegacyClient, LegacyFailure } from '../../testbeds/legacy/legacy-client.ts'
import type { Requests, Told, Wish } from './history.ts'

/** Pause after a lost connection, before another node is asked. */
const PAUSE_MS = 50
/** Far longer than any election. Later answers count as missing. */
const WITHIN_MS = 60_000
const NOT_NOW = 503
const UNREACHED = 0

export interface Stage {
  readonly servers: readonly HttpClient[]
  readonly history: Told[]
  readonly requests: Requests
  readonly ttlMs: number
  /** Aborts when clients should not begin anything new. */
  readonly over: AbortSignal
}

/** The outcome of a wish; `result` is `undefined` when it was refused. */
type Granted<Result> = { readonly status: number; readonly result: Result | undefined }

export class Player {
  readonly name: string
  protected readonly stage: Stage
  protected readonly random: Random
  protected readonly client: LegacyClient

  constructor(name: string, stage: Stage, random: Random) {
    this.name = name
    this.stage = stage
    this.random = random
    this.client = new LegacyClient(async (ask) => {
      const server = stage.servers[random.integer(0, stage.servers.length - 1)]
      if (server === undefined) throw new LegacyFailure(UNREACHED, 'no server', '')
      try {
        const answer = await server.send(ask)
        stage.requests.answered += 1
        if (answer.status === NOT_NOW) {
          stage.requests.unavailable += 1
          // The server sets the length of the pause.
          await sleep(Number(answer.headers['retry-after'] ?? 0) * 1000)
        }
        return answer
      } catch (lost) {
        stage.requests.lost += 1
        await sleep(PAUSE_MS)
        throw new LegacyFailure(UNREACHED, 'connection', lost instanceof Error ? lost.message : '')
      }
    })
  }

  protected get isOver(): boolean {
    return this.stage.over.aborted
  }

  protected async pause(msMax: number): Promise<void> {
    await sleep(this.random.integer(0, msMax))
  }

  /** @param describe returns what the history should contain of the answer. */
  protected async told<Result>(
    wish: Wish,
    ask: () => Promise<Result>,
    describe: (result: Result) => Partial<Wish> = () => ({}),
  ): Promise<Granted<Result>> {
    const sinceMs = Date.now()
    for (let tries = 1; ; tries += 1) {
      const { status, result } = await outcomeOf(ask)
      const untilMs = Date.now()
      const isUndecided = status === NOT_NOW || status === UNREACHED
      if (isUndecided && untilMs - sinceMs < WITHIN_MS) continue
      const said = result === undefined ? {} : describe(result)
      const told = { ...wish, ...said, client: this.name, sinceMs, untilMs, tries, status }
      this.stage.history.push(told as Told)
      return { status, result }
    }
  }
}

async function outcomeOf<Result>(ask: () => Promise<Result>): Promise<Granted<Result>> {
  try {
    const result = await ask()
    // The old client returns `false` for 404.
    return result === false ? { status: 404, result: undefined } : { status: 200, result }
  } catch (failure) {
    if (failure instanceof LegacyFailure) return { status: failure.status, result: undefined }
    throw failure
  }
}
