/** Handles `populi absence` on the node where the command is run (ADR 0065): the absent machine, its observer, or any other. */

import { CodedError } from '../../../base/index.ts'
import type { RoleGuard } from '../../../node/roles/index.ts'
import type { Candidate } from '../../../placement/index.ts'
import type { AbsenceRequest, AbsenceView } from '../spec.ts'
import { GET_ABSENCE_VERDICT, OBSERVE_ABSENCE } from './absence-questions.ts'
import { AbsenceTestSubject, type AbsenceTestSubjectInit } from './absentee.ts'
import type { NodeDependentsFinder } from './dependents.ts'
import {
  canSendFleetRequest,
  type Machine,
  REQUEST_TIMEOUT_MS,
  requestFromMachines,
} from './fleet-context.ts'
import { AbsenceObserver, type ObserverInit } from './observer.ts'
import type { LocalAbsenceTestRecord } from './own-absence.ts'

/** For this long after its return, a machine that cannot reach its observer is reported as `returning`. */
const CONNECT_MS = 60_000

interface AbsenceControlInit extends AbsenceTestSubjectInit, ObserverInit {
  readonly dependents: NodeDependentsFinder
  readonly rights: RoleGuard
  /** Closes or reopens this node's ports and connections, to match `LocalAbsenceTest.isCut`. */
  readonly followCut: () => Promise<void>
}

export class AbsenceControl {
  private readonly init: AbsenceControlInit
  private readonly observer: AbsenceObserver

  constructor(init: AbsenceControlInit) {
    this.init = init
    this.observer = new AbsenceObserver(init)
    new AbsenceTestSubject(init, this.observer)
  }

  /** @returns a function that stops the polling. */
  start(): () => Promise<void> {
    const { ownAbsence, followCut } = this.init
    ownAbsence.start(followCut)
    this.observer.start()
    return async () => {
      ownAbsence.stop()
      this.observer.stop()
    }
  }

  async ask(request: AbsenceRequest): Promise<AbsenceView> {
    const machine = this.init.registry.find(request.node)
    if (request.does === 'begin') return this.begin(machine, request)
    return request.does === 'end' ? this.end(machine) : this.show(machine)
  }

  private async begin(
    machine: Machine,
    { forMs, anyway }: { forMs: number; anyway: boolean },
  ): Promise<AbsenceView> {
    const { node, dependents } = this.init
    const { peer, nodeId } = machine
    this.requireAdmin()
    const { state } = this.ownView(machine) ?? (await this.newest(machine)) ?? {}
    if (state === 'away' || state === 'returning') throw new CodedError('absence.under_way', { node: nodeId })
    if (!canSendFleetRequest(this.init, peer)) throw new CodedError('absence.unreachable', { node: nodeId })
    const observer = this.observerFor(machine)
    const need = anyway
      ? undefined
      : (await dependents.of({ node: nodeId })).needs.find(({ when }) => when === 'off')
    if (need !== undefined) throw new CodedError('absence.needed', { node: nodeId, need: need.message })
    return node.rpc
      .request(observer.peer, OBSERVE_ABSENCE, { ...machine, forMs }, 2 * REQUEST_TIMEOUT_MS)
      .catch((thrown: unknown) => {
        // If this is the absent machine, it may have disconnected before the answer arrived.
        return this.ownView(machine) ?? Promise.reject(thrown)
      })
  }

  private async end(machine: Machine): Promise<AbsenceView> {
    const { ownAbsence, self } = this.init
    if (machine.peer !== self.peer) throw new CodedError('absence.elsewhere', { node: machine.nodeId })
    const stay = ownAbsence.present
    if (stay === undefined) return this.show(machine)
    await ownAbsence.end()
    return viewOf(stay, 'returning')
  }

  private async show(machine: Machine): Promise<AbsenceView> {
    const { ownAbsence, self, clock } = this.init
    const own = this.ownView(machine)
    if (own !== undefined) return own
    this.requireAdmin()
    const stay = machine.peer === self.peer ? ownAbsence.stay : undefined
    // If the observer is known, ask only that admin: another may hold the verdict of an earlier absence test.
    const found = await this.newest(machine, stay?.observer)
    if (found !== undefined) return found
    if (stay?.backUnixMs !== undefined && clock.wall() - stay.backUnixMs < CONNECT_MS)
      return viewOf(stay, 'returning')
    throw new CodedError('absence.unknown', { node: machine.nodeId })
  }

  private ownView({ peer }: Machine): AbsenceView | undefined {
    const { ownAbsence, self } = this.init
    return peer === self.peer ? ownAbsence.present && viewOf(ownAbsence.present, 'away') : undefined
  }

  private async newest(machine: Machine, observer?: string): Promise<AbsenceView | undefined> {
    const asked = this.adminsBeside(machine).filter(({ nodeId }) => nodeId === (observer ?? nodeId))
    const answers = await requestFromMachines(this.init, asked, GET_ABSENCE_VERDICT, machine)
    return [...answers.values()]
      .flatMap((view) => view ?? [])
      .sort((one, other) => other.fromUnixMs - one.fromUnixMs)[0]
  }

  /** Chooses the observer. Production machines and voters are preferred, because they are the most likely to stay on. */
  private observerFor(machine: Machine): Machine {
    const { membership, core } = this.init.node
    const merit = ({ peer, self }: Candidate): number =>
      4 * Number(membership.member(peer)?.record?.fleet_role === 'production') +
      2 * Number(core.status.configuration.voters.includes(peer)) +
      Number(self)
    const [best] = this.adminsBeside(machine)
      .filter(
        ({ peer, status, barredBy }) =>
          status === 'alive' && barredBy === undefined && canSendFleetRequest(this.init, peer),
      )
      .sort((one, other) => merit(other) - merit(one))
    if (best === undefined) throw new CodedError('absence.no_observer', { node: machine.nodeId })
    return best
  }

  private adminsBeside(machine: Machine): readonly Candidate[] {
    const { node, registry } = this.init
    return node.queue.members().filter(({ peer }) => peer !== machine.peer && registry.isAdmin(peer))
  }

  /** The role is checked here because the call is open to all roles, so that every machine can see and end its own absence. */
  private requireAdmin(): void {
    const refusal = this.init.rights.refusalHere(OBSERVE_ABSENCE.roles)
    if (refusal !== undefined) throw refusal
  }
}

function viewOf(
  { node, observer, fromUnixMs, forMs }: LocalAbsenceTestRecord,
  state: AbsenceView['state'],
): AbsenceView {
  return { node, observer, fromUnixMs, forMs, state, evidence: undefined, failures: [] }
}
