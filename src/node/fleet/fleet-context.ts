/** The parts of the node that `populi depends` and `populi absence` use, and how they ask other machines. */
import type { z } from 'zod'
import { type Clock, CodedError, LIMITS, type NodeId, type PeerId, type UnixMs } from '../../base/index.ts'
import { nameAmong } from '../../base/values/index.ts'
import type { FeatureGate } from '../authority/feature-gate.ts'
import { fromJson, toJson } from '../control/json.ts'
import type { ExpulsionDuties } from '../joining/expulsion-duties.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { RosterBook } from '../members/roster-book.ts'
import type { NodeSchedules } from '../schedules/node-schedules.ts'
import type { ScheduleContext } from '../schedules/schedule-context.ts'
import { noSuchNode } from '../submitter/placing.ts'
import type { RpcMethod } from '../transport/rpc.ts'
import type { Worker } from '../worker/worker.ts'

export interface Machine {
  readonly peer: PeerId
  readonly nodeId: NodeId
}

export interface FleetContext {
  readonly self: Machine
  readonly book: RosterBook
  readonly clock: Clock
  readonly node: ScheduleContext['node'] & {
    readonly features: FeatureGate
    readonly orders: OrdersDriver
    readonly schedules: NodeSchedules
    readonly expulsions: ExpulsionDuties
    readonly worker: Worker
    readonly authorityNow: UnixMs
    canReach(peer: PeerId): boolean
  }
}

/** Enough for a busy machine, and short enough for a person who waits. */
export const ANSWER_MS = 5000

/** @throws CodedError `task.no_such_node` */
export function machineNamed({ book }: FleetContext, typed: string): Machine {
  const known = book.list().map(({ nodeId }) => nodeId)
  const name = nameAmong(typed, known)
  const peer = name === undefined ? undefined : book.peerOf(name)
  if (peer === undefined) throw noSuchNode(typed, known)
  return { peer, nodeId: name as NodeId }
}

export const canAsk = ({ node, self }: FleetContext, peer: PeerId): boolean =>
  peer === self.peer || (node.canReach(peer) && !node.features.lacks(peer, 'fleet'))

export const shortened = (text: string): string => text.slice(0, LIMITS.fleetTextCharsMax).toWellFormed()

/** Resolves to `undefined` instead of an operating error. */
export const orNothing = <Value>(work: Promise<Value>): Promise<Value | undefined> =>
  work.catch((thrown: unknown) => {
    if (thrown instanceof CodedError) return undefined
    throw thrown
  })

/** A request between machines. It travels as JSON, because the answers are parts of views. */
export class Question<Asked, Answer> {
  private readonly method: RpcMethod
  private readonly asked: z.ZodType<Asked>
  private readonly answer: z.ZodType<Answer>

  constructor(method: RpcMethod, asked: z.ZodType<Asked>, answer: z.ZodType<Answer>) {
    this.method = method
    this.asked = asked
    this.answer = answer
  }

  serve({ node }: FleetContext, answer: (asked: Asked, from: PeerId) => Answer | Promise<Answer>): void {
    node.rpc.handle(this.method, async (from, body) =>
      Buffer.from(toJson(await answer(this.read(this.asked, body), from))),
    )
  }

  /** @throws CodedError `net.*`, `operation.timeout`, or the error of the machine. */
  async ask({ node }: FleetContext, peer: PeerId, asked: Asked, patienceMs = ANSWER_MS): Promise<Answer> {
    return this.read(
      this.answer,
      await node.rpc.request(peer, this.method, Buffer.from(toJson(asked)), patienceMs),
    )
  }

  /** The answers of those that give one. */
  async askAll(
    context: FleetContext,
    machines: readonly Machine[],
    asked: Asked,
  ): Promise<ReadonlyMap<PeerId, Answer>> {
    const answers = new Map<PeerId, Answer>()
    const waiting = machines.filter(({ peer }) => canAsk(context, peer)).values()
    const askInTurn = async (): Promise<void> => {
      for (const { peer } of waiting) {
        const answer = await orNothing(this.ask(context, peer, asked))
        if (answer !== undefined) answers.set(peer, answer)
      }
    }
    await Promise.all(Array.from({ length: LIMITS.fleetAskedAtOnceMax }, askInTurn))
    return answers
  }

  private read<Value>(schema: z.ZodType<Value>, body: Uint8Array): Value {
    return fromJson(schema, Buffer.from(body).toString(), this.method)
  }
}
