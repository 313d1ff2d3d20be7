/** Collects what `populi doctor` judges: the paths to all members or to one, in both directions and at the same time. */
import { CodedError, LIMITS, type PeerId } from '../../../base/index.ts'
import type { MemberView } from '../../../membership/index.ts'
import type { DoctorRequest, DoctorView, ExaminedMember } from '../spec.ts'
import type { CallBacks, CallBacksInit } from './call-backs.ts'

interface ExaminationInit extends Pick<CallBacksInit, 'firewall' | 'machine'> {
  readonly callBacks: CallBacks
  readonly self: PeerId
  readonly members: () => readonly MemberView[]
  readonly isTooOld: (peer: PeerId) => boolean
  readonly warnings: () => DoctorView['warnings']
  readonly cautions: () => readonly string[]
  /** @returns the peer of this name. @throws CodedError `task.no_such_node` */
  readonly find: (name: string) => PeerId
}

export class Examination {
  private readonly init: ExaminationInit

  constructor(init: ExaminationInit) {
    this.init = init
  }

  /** @throws CodedError `task.no_such_node` */
  async run({ node }: DoctorRequest): Promise<DoctorView> {
    const { self, members, firewall, machine, warnings, find } = this.init
    const named = node === undefined ? undefined : find(node)
    const chosen = members().filter(({ peer }) => peer !== self && (named === undefined || peer === named))
    const [examined, ownMachine, ownFirewall] = await Promise.all([
      this.examineAll(chosen, named !== undefined),
      machine(),
      firewall(),
    ])
    return {
      members: examined,
      machine: ownMachine,
      firewall: ownFirewall,
      warnings: warnings(),
      cautions: this.init.cautions(),
    }
  }

  private async examineAll(
    members: readonly MemberView[],
    isClose: boolean,
  ): Promise<readonly ExaminedMember[]> {
    const results: ExaminedMember[] = []
    const waiting = members.entries()
    const work = async (): Promise<void> => {
      for (const [at, member] of waiting) results[at] = await this.examine(member, isClose)
    }
    await Promise.all(Array.from({ length: LIMITS.examinedAtOnceMax }, work))
    return results
  }

  private async examine({ peer, nodeId }: MemberView, isClose: boolean): Promise<ExaminedMember> {
    const { callBacks, isTooOld } = this.init
    const isOld = isTooOld(peer)
    const asked = <Answer>(question: () => Promise<Answer>): Promise<Answer | undefined> =>
      isOld ? Promise.resolve(undefined) : question().catch(ifCoded)
    const [there, back] = await Promise.all([callBacks.tryMember(peer), asked(() => callBacks.ask(peer))])
    // A longer answer could block a connection that loses long messages, so it is asked for only on a sound one.
    const isSound =
      back !== undefined && ![...there, ...back.trials].some(({ outcome }) => outcome === 'long_lost')
    const machine = isClose && isSound ? await asked(() => callBacks.askMachine(peer)) : undefined
    return { node: nodeId, there, back, isTooOld: isOld, machine }
  }
}

/** A member that does not answer is a fact like any other. */
function ifCoded(thrown: unknown): undefined {
  if (!(thrown instanceof CodedError)) throw thrown
}
