/** Keeps the members of an array away from the machines that lack its program, as long as another machine can try. */

import type { PeerId, TaskId } from '../../base/index.ts'
import { type Candidate, mayRunOn, type PlacementPolicy, type PlacementTask } from '../../placement/index.ts'
import { commandOf, type TaskRecord } from '../../task/index.ts'
import type { Submission } from './submission.ts'

type Member = Pick<TaskRecord, 'partOf' | 'work'>

interface MissingProgramsInit {
  readonly find: (array: TaskId) => Submission | undefined
  readonly candidates: () => readonly Candidate[]
  readonly policy: () => PlacementPolicy
}

export class MissingPrograms {
  private readonly init: MissingProgramsInit
  /** Only the last missing program of each array, because `--each` can give every member its own. */
  private readonly byArray = new WeakMap<Submission, { program: string; peers: ReadonlySet<PeerId> }>()

  constructor(init: MissingProgramsInit) {
    this.init = init
  }

  add(member: Member, peer: PeerId): void {
    const array = member.partOf && this.init.find(member.partOf)
    const peers = new Set([...this.peersOf(member), peer])
    if (array) this.byArray.set(array, { program: programOf(member), peers })
  }

  /** Rejects the machines that lack the program. A machine that is off is no reason to, or a mistyped command would wait for it. */
  apply(member: Member, task: PlacementTask): PlacementTask {
    const peers = this.peersOf(member)
    if (peers.length === 0) return task
    const why = `it does not have the program ${programOf(member)}`
    const rejected = new Map([...peers.map((peer) => [peer, why] as const), ...(task.rejected ?? [])])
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
