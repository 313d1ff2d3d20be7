/** Keeps a task or array away from the machines that lack its program or image, or keep failing, as long as another machine can try. */

import type { PeerId, TaskId } from '../../base/index.ts'
import { type Candidate, mayRunOn, type PlacementPolicy, type PlacementTask } from '../../placement/index.ts'
import {
  commandOf,
  hasEndlessAttempts,
  isLastingContainerProblem,
  type TaskRecord,
} from '../../task/index.ts'
import type { Submission } from './submission.ts'

type Member = Pick<TaskRecord, 'partOf' | 'work'>

interface AvoidedMachinesInit {
  readonly find: (array: TaskId) => Submission | undefined
  readonly listFailing: (array: TaskId) => ReadonlyMap<PeerId, number>
  readonly candidates: () => readonly Candidate[]
  readonly policy: () => PlacementPolicy
}

export class AvoidedMachines {
  private readonly init: AvoidedMachinesInit
  /** Only the last missing program of each array, because `--each` can give every member its own. */
  private readonly byArray = new WeakMap<Submission, { program: string; peers: ReadonlySet<PeerId> }>()
  private readonly withoutContainer = new WeakMap<Submission, ReadonlySet<PeerId>>()

  constructor(init: AvoidedMachinesInit) {
    this.init = init
  }

  addMissingProgram(member: Member, peer: PeerId): void {
    const array = member.partOf && this.init.find(member.partOf)
    const peers = new Set([...this.peersOf(member), peer])
    if (array) this.byArray.set(array, { program: programOf(member), peers })
  }

  /** A refusal is forgotten when the worker's GPUs change, which the failed attempt itself has caused. */
  addContainerProblem(record: TaskRecord): void {
    const [task, { attempt }] = [this.init.find(record.taskId), record]
    if (task && attempt && isLastingContainerProblem(attempt.outcome) && !hasEndlessAttempts(record))
      this.withoutContainer.set(task, new Set(this.withoutContainer.get(task)).add(attempt.peer))
  }

  listWithoutContainer({ taskId }: TaskRecord): Iterable<PeerId> {
    const task = this.init.find(taskId)
    return (task && this.withoutContainer.get(task)) ?? []
  }

  /** Rejects those machines. Another one that is off is no reason to, or a mistyped command would wait for it. */
  apply(member: Member, task: PlacementTask): PlacementTask {
    const failing = member.partOf ? this.init.listFailing(member.partOf) : []
    const avoided = [
      ...Array.from(
        failing,
        ([peer, count]) => [peer, `${count} members in a row have failed there`] as const,
      ),
      ...this.peersOf(member).map(
        (peer) => [peer, `it does not have the program ${programOf(member)}`] as const,
      ),
    ]
    if (avoided.length === 0) return task
    const rejected = new Map([...avoided, ...(task.rejected ?? [])])
    const candidates = this.init.candidates()
    const lenders = candidates.filter((one) => one.remoteExecute && (one.self || one.status === 'alive'))
    const isLender = (peer: PeerId): boolean => lenders.some((one) => one.peer === peer)
    const avoiding = { ...task, rejected }
    return mayRunOn(avoiding, candidates, this.init.policy(), isLender) ? avoiding : task
  }

  private peersOf(member: Member): readonly PeerId[] {
    const array = member.partOf && this.init.find(member.partOf)
    const known = array ? this.byArray.get(array) : undefined
    return known !== undefined && known.program === programOf(member) ? [...known.peers] : []
  }
}

const programOf = ({ work }: Member): string => commandOf(work)?.argv[0] ?? ''
