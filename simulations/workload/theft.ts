/**
 * Stolen machines: what the thief does with them, and how their owner gets rid of them. A stolen machine goes on running the
 * ordinary program. The thief types commands there, and can do what the root key allows: he signs credentials for machines
 * of his own.
 *
 * When the faults have ended, the owner does what the manual says. He expels each stolen machine once. If the thief has
 * expelled machines, too, he repeats the command on those that do not agree, and once more if they have no leader.
 */
import { ExpulsionCommands, type MeshNode } from '../../src/node/index.ts'
import type { TheftFault } from '../faults/injector.ts'
import type { Plan } from '../scenarios/scenario.ts'
import { identityOf, inviteFor, rosterEntryOf } from '../world/foundation.ts'
import type { Machine } from '../world/machine.ts'
import type { World } from '../world/world.ts'

/** An invite that is open when the machines are stolen. The thief knows its key from the log. */
const INVITE = 'open-invite'
const INVITED = 'intruder'
const INVITE_MS = 3000
const AGAIN_MS = 250
/** Time in which the machines have to agree before the owner repeats the command on another one. */
const TIMEOUT_MS = 2500
/** Takeovers that begin within a second of each other are a known weakness (ADR 0050). */
const PAUSE_MS = 1100
/** When a smuggled machine has met the others. */
const SMUGGLED_MS = 800

export class Theft {
  private readonly world: World
  private readonly plan: Plan
  /** Stolen machines that the owner has expelled, with those on which he typed it. */
  private readonly typedOn = new Map<Machine, Set<Machine>>()
  private typedAtMs = 0
  private isExpelling = false
  /** The command that somebody has typed last, until a second after its end. */
  private command: { readonly clock: Machine['process'] } | undefined
  /** The machine that made the invite and answers it, as long as it is open. */
  private inviter: Machine | undefined
  private isThiefJoining = false
  private hasThiefExpelled = false
  private isAnswering = false
  private guests = 0

  constructor(world: World, plan: Plan) {
    this.world = world
    this.plan = plan
  }

  start(): void {
    for (const machine of this.world.machines) this.setClock(machine)
    for (const index of this.plan.stolen) {
      const machine = this.world.machine(index)
      this.world.steal(machine)
      this.typedOn.set(machine, new Set())
    }
    if (this.typedOn.size > 0) this.invite()
  }

  happens(fault: TheftFault): void {
    const { world } = this
    if (fault.kind === 'use-invite') return this.useInvite()
    const [machine, subject] = [world.machine(fault.machine), world.machine(fault.subject)]
    switch (fault.kind) {
      case 'expel':
        if (!world.stolen.has(machine)) this.expel(machine, subject)
        else if (!world.stolen.has(subject)) this.attack(machine, subject)
        return
      case 'sabotage': {
        const order = { field: 'quarantine', subject: subject.peer, on: true, reason: undefined } as const
        void machine.running?.orders.give(order).catch(() => undefined)
        return
      }
      case 'smuggle':
        return this.smuggle(machine, subject)
    }
  }

  /** The owner answers until all of his machines agree. */
  answer(): void {
    if (this.typedOn.size === 0) return
    this.isAnswering = true
    const { world } = this
    const wrong = world.owned.find((machine) => !this.isRight(machine))
    const [desk] = world.owned
    const late = [...this.typedOn].find(([, machines]) => machines.size === 0)
    if (late !== undefined) this.type(desk, late[0])
    else if (world.queue.nowMs > this.typedAtMs + TIMEOUT_MS) {
      const missing = wrong && [...this.typedOn].find(([, machines]) => !machines.has(wrong))
      if (missing !== undefined && this.hasThiefExpelled) this.type(wrong, missing[0])
      else if (!this.hasLeader) this.type(desk, [...this.typedOn.keys()][0])
    }
    if (wrong === undefined) this.useInvite()
    world.queue.after(AGAIN_MS, () => this.answer())
  }

  /** Whether the machines agree, and the stolen ones have no vote any more. */
  get isOver(): boolean {
    const { owned, stolen } = this.world
    const peers = [...stolen].map(({ peer }) => peer)
    const isDone = (machine: Machine): boolean => {
      const voters = machine.running?.core.status.configuration.voters ?? []
      return this.isRight(machine) && !peers.some((peer) => voters.includes(peer))
    }
    return this.typedOn.size === 0 || owned.every(isDone)
  }

  /** Reports what each machine of the owner says about the mesh. */
  report(): void {
    const { world } = this
    if (this.typedOn.size === 0) return
    for (const { peer: node, running, registry } of world.owned) {
      if (running === undefined || registry === undefined) continue
      const members = registry.list().map(({ peer }) => peer)
      const { voters } = running.core.status.configuration
      const barred = members.filter((peer) => running.orders.adminState(peer).isQuarantined)
      world.observe({ type: 'mesh-seen', node, members, voters, barred })
    }
  }

  private isRight({ registry }: Machine): boolean {
    const members = registry?.list() ?? []
    const { owned } = this.world
    return members.length === owned.length && owned.every(({ peer }) => registry?.isAdmitted(peer))
  }

  /** The later of two takeovers wins only if the clocks are right, as they usually are. */
  private setClock({ clock }: Machine): void {
    const right = this.world.machine(0).clock
    clock.jumpWall(right.wall() - clock.wall())
  }

  private get hasLeader(): boolean {
    return this.world.owned.some(({ running }) => running?.authority.governs)
  }

  private expel(machine: Machine, stolen: Machine): void {
    if (!this.isAnswering && !this.type(machine, stolen))
      this.world.queue.after(AGAIN_MS, () => this.expel(machine, stolen))
  }

  private type(machine: Machine | undefined, stolen: Machine | undefined): boolean {
    if (machine === undefined || stolen === undefined) return false
    // The owner expels all that are gone with one command.
    const gone = this.plan.stolen.map((index) => this.world.machine(index))
    const subjects = gone.includes(stolen) ? gone : [stolen]
    if (!this.give(machine, subjects)) return false
    for (const subject of subjects) this.typedOn.get(subject)?.add(machine)
    this.typedAtMs = this.world.queue.nowMs
    return true
  }

  private attack(machine: Machine, subject: Machine): void {
    if (this.isAnswering) return
    if (this.give(machine, [subject])) this.hasThiefExpelled = true
    else this.world.queue.after(AGAIN_MS, () => this.attack(machine, subject))
  }

  /** Types `populi expel`. @returns false when the machine is off, or another command is under way. */
  private give(machine: Machine, subjects: readonly Machine[]): boolean {
    const { running: node, registry, process: clock } = machine
    const isBusy = this.world.machines.some(({ process }) => process && process === this.command?.clock)
    if (node === undefined || registry === undefined || clock === undefined || isBusy) return false
    const { config } = this.plan
    this.isExpelling = true
    const command = { clock }
    this.command = command
    const end = (): void => {
      this.world.queue.after(PAUSE_MS, () => {
        if (this.command === command) this.command = undefined
      })
    }
    const parts = { node, registry, clock, scheduler: clock, config, identity: identityOf(machine.name) }
    void new ExpulsionCommands(parts).expel({ nodes: subjects.map(({ name }) => name) }).then(end, end)
    return true
  }

  private smuggle(machine: Machine, subject: Machine): void {
    const { world } = this
    if (machine.running === undefined) return
    this.guests += 1
    const name = `crony${this.guests}`
    machine.registry?.add([rosterEntryOf(name)])
    void world.add(name, [...new Set([...machine.known, name])]).then((guest) => {
      world.steal(guest)
      this.setClock(guest)
      guest.start()
      world.queue.after(SMUGGLED_MS, () => this.attack(guest, subject))
    })
  }

  private invite(): void {
    if (this.isExpelling) return
    const inviter = this.world.owned.find(({ running }) => running !== undefined)
    // As `Enrolment` does it.
    inviter?.running?.expulsions.inviting(INVITE)
    const made = inviter?.running?.client.execute(inviteFor(INVITE), INVITE_MS).then(
      () => true,
      () => false,
    )
    void Promise.resolve(made).then((isMade) => {
      // An invite that is made after an expulsion stays open.
      if (isMade === true) this.inviter = this.isExpelling ? undefined : inviter
      else this.world.queue.after(AGAIN_MS, () => this.invite())
    })
  }

  /** Asks the machine that made the invite to admit a new one, again and again after it has heard of an expulsion. */
  private useInvite(): void {
    if (this.isThiefJoining) return
    this.isThiefJoining = true
    const { world } = this
    const again = (): void => {
      const { running, peer } = this.inviter ?? {}
      const stolen = new Set([...world.stolen].map((machine) => machine.peer))
      const known = running?.orders.expulsions() ?? []
      const hasHeard = known.some(({ issuer, subject }) => !stolen.has(issuer) && stolen.has(subject))
      if (running !== undefined && peer !== undefined && hasHeard) void this.enrol(running, peer)
      world.queue.after(AGAIN_MS, again)
    }
    again()
  }

  private async enrol({ expulsions, authority, client }: MeshNode, node: Machine['peer']): Promise<void> {
    const invite = authority.machine.invite(INVITE)
    if (invite === undefined || invite.usedBy !== undefined || expulsions.hasEnded(INVITE)) return
    const entry = rosterEntryOf(INVITED)
    try {
      await client.execute({ type: 'roster.admit', inviteId: INVITE, entry }, INVITE_MS)
      this.world.observe({ type: 'thief-admitted', node, guest: entry.peer })
    } catch {
      // It was refused.
    }
  }
}
