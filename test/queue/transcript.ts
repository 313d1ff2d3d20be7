/**
 * Runs the pure queue from a script, and prints every effect. Tasks are real state machines. A line `----` separates each command
 * from its output. The commands:
 *
 *     worker NAME [gpus=N] [cores=N] [asleep] [serving]   adds a worker, or replaces its record
 *     submit ID [gpus=N] [cores=N] [image=I] [name=N] [session=S] [queue=MODE] [priority=N] [deadline=MS] [no-wait]
 *     array ID size=N [OPTIONS] | member ARRAY                  submits an array; makes its next member, with the next id
 *     scan | wait MS | queue | stop
 *     start ID | end ID | refuse ID WORKER [REASON]             what becomes of a placed task
 *     answer WORKER [ready=ID] [ahead=SHARE] [failed]           its reply to the claims
 *     report ID WORKER fetching|setting_up|over|slow            the state of a preparation
 */
import { expect } from 'vitest'
import { type BootMs, type PeerId, present, taskId, unixMs, ZERO_RESOURCES } from '../../src/base/index.ts'
import type { NodeRecord } from '../../src/membership/index.ts'
import type { Candidate } from '../../src/placement/index.ts'
import {
  applyReply,
  EMPTY_QUEUE,
  explainWaitingTasks,
  type PreparationStatus,
  planQueue,
  planTask,
  type QueueEffect,
  type QueuePlan,
  type QueueView,
} from '../../src/queue/index.ts'
import {
  createTaskArrayState,
  deriveMemberTaskId,
  isFinal,
  newTaskRecord,
  SubmittedTask,
  type SubmitterEvent,
  type TaskRecord,
} from '../../src/task/index.ts'
import { candidate, gpu, OPEN, peer, withGpus } from '../placement/support.ts'

type Options = Readonly<Record<string, string | undefined>>

const HOME = candidate('home', { self: true, runsNoCommands: true })
const readNumber = (text: string | undefined): number | undefined => (text ? Number(text) : undefined)

export class QueueTranscript {
  private state = EMPTY_QUEUE
  private nowMs = 1_000_000
  private lines: string[] = []
  private readonly tasks = new Map<string, TaskRecord>()
  private readonly workers = new Map<PeerId, { node: Candidate; record: NodeRecord }>()

  run(commands: readonly string[]): string {
    this.lines = []
    for (const command of commands) {
      const [name = '', ...words] = command.split(' ')
      const options = Object.fromEntries(words.map((word) => [...word.split('='), 'yes']))
      // The driver keeps no copies, so a pass must leave what it is given as it was.
      const given = [this.state, [...this.tasks.values()]]
      const copy = structuredClone(given)
      this.runCommand(name, words, options)
      expect(given).toEqual(copy)
    }
    return this.lines.join('\n') || 'ok'
  }

  private runCommand(name: string, [first = '', second = '', third]: string[], options: Options): void {
    switch (name) {
      case 'worker':
        return this.setWorker(first, options)
      case 'submit':
        return this.place(this.buildRecord(first, options), [])
      case 'array': {
        const array = createTaskArrayState({ indices: [[1, Number(options['size'])]] })
        return this.place({ ...this.buildRecord(first, options), array }, [])
      }
      case 'member':
        return this.addMember(this.find(first))
      case 'scan': {
        const plan = planQueue(this.view())
        this.lines.push(
          plan.turns ? `turns: [${plan.turns.map(({ waiting }) => waiting.task.id)}]` : 'no scan',
        )
        return this.print(plan)
      }
      case 'wait':
        this.nowMs += Number(first)
        return
      case 'queue':
        for (const { taskId: id, place, prepared } of explainWaitingTasks(this.view(), 10))
          this.lines.push([`${id}: ${JSON.stringify(place)}`, ...prepared.map(({ text }) => text)].join('; '))
        return
      case 'stop':
        return this.print(applyReply(this.state, { type: 'stopping' }))
      case 'start':
        return void this.tasks.set(first, { ...this.find(first), state: 'running' })
      case 'end':
        return void this.tasks.set(first, { ...this.find(first), state: 'completed' })
      case 'refuse': {
        const shortage = third ? { peer: peer(second), reason: third as 'cores_taken' } : undefined
        return this.place(
          { ...this.find(first), attempt: undefined },
          shortage ? [] : [peer(second)],
          shortage,
        )
      }
      case 'answer':
        return this.answer(first, options)
      case 'report':
        return this.report(first, second, third)
      default:
        throw new Error(`unknown command ${name}`)
    }
  }

  private view(): QueueView {
    const all = [...this.tasks.values()]
    return {
      state: this.state,
      time: { wall: unixMs(this.nowMs), boot: this.nowMs as BootMs },
      nowMs: this.nowMs,
      isScanPending: all.some(({ state }) => state === 'queued'),
      tasks: all.filter(({ state }) => !isFinal(state)),
      members: [HOME, ...Array.from(this.workers.values(), ({ node }) => node)],
      policy: OPEN,
      settings: { bindsTasks: true, gpuChoice: 'fastest', remote: {} },
      filters: [],
      isOutsideCanary: undefined,
      findTask: (id) => this.tasks.get(id),
      listAllTasks: () => all,
      isBackground: () => false,
      readOverbooking: () => undefined,
      listFailingWorkers: () => new Map(),
      findNodeRecord: (id) => this.workers.get(id)?.record,
      nameOf: (id) => this.nameOf(id),
    }
  }

  private setWorker(name: string, { gpus, cores = '8', asleep, serving }: Options): void {
    const use = serving ? ({ state: 'withheld', reason: 'gpu_serving' } as const) : {}
    const devices = Array.from({ length: Number(gpus ?? 0) }, (_, at) => gpu(`${name}-${at}`, use))
    const node = withGpus(name, devices, {
      capacity: {
        total: { cores: Number(cores), memoryMib: 65_536 },
        otherUse: ZERO_RESOURCES,
        reserved: ZERO_RESOURCES,
        overbooked: ZERO_RESOURCES,
        reservingTasks: 0,
        plainTasks: 0,
        isContested: false,
        isOnBattery: false,
      },
      ...(asleep && { status: 'dead', connected: false, sleep: { state: 'asleep', notice: 'asleep' } }),
    })
    const record = (gpus ? { gpus_held: [] } : {}) as unknown as NodeRecord
    const machine = node.machine && { ...node.machine, engine: 'podman' }
    this.workers.set(node.peer, { node: { ...node, machine }, record })
  }

  private buildRecord(id: string, options: Options): TaskRecord {
    const { gpus, cores, image, session, queue, priority, deadline } = options
    const resources = { gpus: readNumber(gpus), cores: readNumber(cores), image }
    const noWait = options['no-wait'] !== undefined
    return newTaskRecord({
      taskId: taskId(id),
      idempotencyKey: id,
      scope: 'scope',
      name: options['name'],
      work: { command: { argv: ['train'], env: {} } },
      on: undefined,
      demand: { resources, session, queue, priority: readNumber(priority), noWait } as TaskRecord['demand'],
      attached: false,
      fallback: 'local',
      traceparent: '',
      deadlineUnixMs: deadline ? unixMs(this.nowMs + Number(deadline)) : undefined,
      createdUnixMs: unixMs(this.nowMs),
    })
  }

  private addMember(whole: TaskRecord): void {
    const array = present(whole.array, 'an array')
    const open = [...array.open, array.next]
    this.tasks.set(whole.taskId, { ...whole, array: { ...array, next: array.next + 1, open } })
    const id = deriveMemberTaskId(whole.taskId, array.next)
    this.place({ ...this.buildRecord(id, {}), demand: whole.demand, partOf: whole.taskId }, [])
  }

  private place(given: TaskRecord, refused: PeerId[], shortage?: Parameters<typeof planTask>[3]): void {
    const record: TaskRecord = { ...given, state: 'placing' }
    this.tasks.set(record.taskId, record)
    const [plan, event] = planTask(this.view(), record, refused, shortage)
    this.lines.push(this.tell(record.taskId, event))
    this.print(plan)
  }

  private answer(name: string, { ready, ahead, failed }: Options): void {
    const line = this.state.workers.get(peer(name))?.line
    if (line === undefined) throw new Error(`${name} has no claims`)
    const ids = line.claims.map((claim) => claim.taskId)
    const held = line.claims.filter((claim) => claim.gpus && claim.taskId === Number(ready))
    const answer = {
      ready: ids.filter((id) => id === Number(ready)),
      held: held.map((claim) => ({ taskId: claim.taskId, uuids: [`GPU-${name}-0`] })),
      order: ahead ? [ahead, ...ids] : ids,
      ...(ahead && { rivalPriority: 128 }),
    }
    this.print(
      applyReply(this.state, { type: 'claims', peer: peer(name), line, answer: failed ? undefined : answer }),
    )
  }

  private report(id: string, name: string, state: string | undefined): void {
    const preparation = this.state.workers.get(peer(name))?.preparations.find((one) => one.id === id)
    if (preparation === undefined) throw new Error(`${name} does not prepare ${id}`)
    const type = state === 'slow' ? 'preparation-slow' : 'preparation'
    this.print(applyReply(this.state, { type, preparation, status: { state } as PreparationStatus }))
  }

  private print({ state, effects, scanInMs }: QueuePlan): void {
    this.state = state
    this.lines.push(...effects.map((effect) => this.runEffect(effect)))
    if (scanInMs !== undefined) this.lines.push(`scan in ${scanInMs} ms`)
  }

  private runEffect(effect: QueueEffect): string {
    if (effect.type === 'tell-task') return this.tell(effect.taskId, effect.event)
    if (effect.type === 'scan-soon') return effect.type
    if (effect.type === 'scan-after-task') return `${effect.type} ${effect.taskId}`
    if ('preparation' in effect)
      return `${effect.type} ${effect.preparation.id} at ${this.nameOf(effect.preparation.peer)}`
    const head = `${effect.type} ${this.nameOf(effect.peer)}`
    if (effect.type !== 'send-claims') return 'uuids' in effect ? `${head} ${effect.uuids}` : head
    const claims = effect.line.claims.map(
      ({ taskId: id, gpus }) => `${id}${gpus?.isPreparing ? ' (lets others pass)' : ''}`,
    )
    return `${head} [${claims.join(', ')}], known to be ready: [${effect.line.answer.ready}]`
  }

  private tell(id: string, event: SubmitterEvent): string {
    const task = new SubmittedTask({ ...HOME, spanMs: (ms) => ms, runsNothing: true }, this.find(id))
    task.handle(event, this.view().time)
    this.tasks.set(id, task.record)
    const { type, nodeId, reason, detail } = event as Partial<Record<string, string>>
    const text = type === 'placed' ? `on ${nodeId}` : `${reason}: ${detail}`
    return `${id} ${type} ${text}${isFinal(task.record.state) ? `\n${id} has ${task.record.state}` : ''}`
  }

  private find(id: string): TaskRecord {
    const record = this.tasks.get(id)
    if (record === undefined) throw new Error(`unknown task ${id}`)
    return record
  }

  private nameOf(id: PeerId): string {
    return this.workers.get(id)?.node.nodeId ?? id
  }
}
