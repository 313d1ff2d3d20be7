/** Toggles the kill switches of a running node and applies each change immediately. */

import type { NodeId } from '../../base/index.ts'
import type { AuditRecorder } from '../audit/audit.ts'
import {
  SWITCH_NAMES,
  type SwitchChange,
  type SwitchesView,
  type SwitchRequest,
} from '../control/views/switch-view.ts'
import type { EventSink } from '../events/node-events.ts'
import type { RoleGuard } from '../roles/role-checker.ts'
import { SWITCH_ORDER_REQUEST, SwitchOrderSync, type SwitchOrderSyncInit } from './switch-orders.ts'
import type { KillSwitches, SwitchOrder } from './switches.ts'

export interface SwitchControlInit extends Omit<SwitchOrderSyncInit, 'known' | 'obey'> {
  readonly self: NodeId
  readonly switches: KillSwitches
  readonly rights: RoleGuard
  readonly events: EventSink
  readonly audit: Pick<AuditRecorder, 'record'>
  /** Propagates the switch states to placement, the worker and the other machines. */
  readonly followWork: () => void
  /** Applies the `mesh` switch by opening or closing listeners and connections. */
  readonly followMesh: () => Promise<void>
  /** Ends this machine's remote tasks, and the tasks that it runs for other machines. */
  readonly endRemoteTasks: () => void
}

export class SwitchControl {
  private readonly init: SwitchControlInit
  private readonly orders: SwitchOrderSync

  constructor(init: SwitchControlInit) {
    this.init = init
    this.orders = new SwitchOrderSync({ ...init, known: () => init.switches.order, obey: this.obey })
  }

  async ask({ change }: SwitchRequest): Promise<SwitchesView> {
    const { switches, rights, self } = this.init
    if (change?.name === 'remote' && change.everywhere === true) {
      const refusal = rights.refusalHere(SWITCH_ORDER_REQUEST.roles)
      if (refusal !== undefined) throw refusal
      const told = await this.orders.give({ by: self, on: change.on, now: change.now === true })
      if (change.on) await this.turn(change)
      return { ...switches.view, told }
    }
    if (change !== undefined) await this.turn(change)
    return switches.view
  }

  /** @param cause the explanation to show when the switch is turned off automatically. @throws CodedError `switch.not_kept` */
  turn({ name, on, now }: SwitchChange, cause?: string): Promise<void> {
    return this.change(() => this.init.switches.turn(name, on, cause), !on && now === true)
  }

  private readonly obey = (order: SwitchOrder): Promise<void> => {
    const { switches, audit, self } = this.init
    const { by, on, now } = order
    if (by !== self)
      audit.record({
        who: `machine ${by}`,
        action: on ? 'switch.on' : 'switch.off',
        subject: 'remote everywhere',
      })
    return this.change(() => switches.obey(order), !on && now)
  }

  private async change(make: () => void, endsTasks: boolean): Promise<void> {
    const { switches, events, self, followWork, followMesh, endRemoteTasks } = this.init
    const before = SWITCH_NAMES.map((name) => switches.isOn(name))
    make()
    followWork()
    if (endsTasks && !switches.isOn('remote')) endRemoteTasks()
    const changed = SWITCH_NAMES.filter((name, at) => switches.isOn(name) !== before[at])
    for (const name of changed) {
      const type = switches.isOn(name) ? 'node:switched_on' : 'node:switched_off'
      events.record({ kind: 'node', type, node: self, detail: { name } })
    }
    try {
      switches.save()
    } finally {
      if (changed.includes('mesh')) await followMesh()
    }
  }
}
