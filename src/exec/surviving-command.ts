/** The guardian's memory of a command that outlives its node: everything that the node has not made durable yet. It does no I/O. */
import { type BootMs, LIMITS } from '../base/index.ts'
import {
  computeOutputCredit,
  type EndedEvent,
  type GuardianEvent,
  type OutputProgress,
  type RunCommand,
  type SurvivorEvent,
} from './protocol.ts'
import { FIRST_OUTPUT_SPAN, findSpanAt } from './survival.ts'

type OutputEvent = Extract<GuardianEvent, { kind: 'output' }>

interface SurvivingCommandInit
  extends Pick<SurvivorEvent, 'executionId' | 'pid' | 'startTicks' | 'deadline'> {
  readonly terms: NonNullable<RunCommand['survival']>
  readonly send: (event: GuardianEvent) => void
  /** Lets the command print more. */
  readonly acknowledge: (credit: number) => void
  readonly end: (graceMs: number) => void
}

export class SurvivingCommand {
  deadline: SurvivorEvent['deadline']
  private readonly init: SurvivingCommandInit
  private isAttached = true
  private pieces: OutputEvent[] = []
  private heldCredit = 0
  /** The credit that the command waits for. */
  private owedCredit = 0
  /** Acknowledgements of replayed output that the command has had already. */
  private advancedCredit = 0
  private progress: OutputProgress = { storedBytes: 0, spans: [FIRST_OUTPUT_SPAN], masked: [] }
  private readonly replayFrom = { stdout: 0, stderr: 0 }
  private readonly input = { takenBytes: 0, readBytes: 0, isEnded: false }
  private ended: { readonly event: EndedEvent; readonly at: BootMs } | undefined
  private isEnding = false

  constructor(init: SurvivingCommandInit) {
    this.init = init
    this.deadline = init.deadline
  }

  onEvent(event: GuardianEvent, now: BootMs): void {
    if (event.kind === 'output') {
      this.pieces.push(event)
      this.heldCredit += computeOutputCredit(event.bytes)
      this.owedCredit += computeOutputCredit(event.bytes)
    } else if (event.kind === 'input-read') this.input.readBytes = event.bytes
    else if (event.kind === 'ended') this.ended = { event, at: now }
    if (this.isAttached) this.init.send(event)
  }

  /** @param bytes `undefined` for the end of the input. */
  onInput(bytes: Uint8Array | undefined): void {
    this.input.takenBytes += bytes?.length ?? 0
    this.input.isEnded ||= bytes === undefined
  }

  onProgress({ storedBytes: reported, spans: added, masked }: OutputProgress): void {
    const earlier = this.progress.spans.filter(
      ({ offset }) => offset < (added[0]?.offset ?? Number.POSITIVE_INFINITY),
    )
    const all = [...earlier, ...added].slice(-LIMITS.execOutputSpansMax)
    const storedBytes = Math.max(reported, all[0]?.offset ?? 0)
    const stored = findSpanAt(all, storedBytes)
    this.progress = {
      storedBytes,
      masked,
      spans: [stored, ...all.filter(({ offset }) => offset > storedBytes)],
    }
    // A node that has not resumed yet relies on the `replayFrom` that it was told.
    if (!this.isAttached) return
    const ends = { ...this.replayFrom }
    this.pieces = this.pieces.filter(({ stream, bytes }) => {
      ends[stream] += bytes.length
      if (ends[stream] + this.init.terms.overlapBytes > stored[stream]) return true
      this.replayFrom[stream] = ends[stream]
      this.heldCredit -= computeOutputCredit(bytes)
      return false
    })
  }

  acknowledge(credit: number): void {
    const due = credit - this.advancedCredit
    this.advancedCredit = Math.max(0, -due)
    if (due <= 0) return
    this.owedCredit -= due
    this.init.acknowledge(due)
  }

  detach(): void {
    this.isAttached = false
    this.advancedCredit = 0
  }

  /** Does the node's work while there is none: reads the output, and enforces the time limit. */
  poll(now: BootMs): void {
    if (this.isAttached) return
    if (this.heldCredit < LIMITS.execHeldBytesMax) this.acknowledge(this.owedCredit)
    if (now >= (this.init.terms.endAt ?? Number.POSITIVE_INFINITY)) this.end()
  }

  end(): void {
    if (!this.isEnding) this.init.end(this.init.terms.graceMs)
    this.isEnding = true
  }

  describe(): SurvivorEvent {
    const { executionId, pid, startTicks, terms } = this.init
    const { deadline, progress, replayFrom, input, ended } = this
    const output = { ...progress, replayFrom: { ...replayFrom } }
    return {
      kind: 'survivor',
      executionId,
      pid,
      startTicks,
      state: terms.state,
      deadline,
      output,
      input: { ...input },
      ...(ended && { endedAt: ended.at }),
    }
  }

  resume(): void {
    const { executionId, send } = this.init
    this.isAttached = true
    for (const piece of this.pieces) send(piece)
    if (this.input.readBytes > 0) send({ kind: 'input-read', executionId, bytes: this.input.readBytes })
    if (this.ended !== undefined) send(this.ended.event)
    // The node acknowledges exactly the replayed pieces, which may be more or fewer than the command waits for.
    this.advancedCredit = this.heldCredit - this.owedCredit
    this.acknowledge(0)
  }
}
