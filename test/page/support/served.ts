/** The real listener of the page, in front of a made-up mesh. */

import { onTestFinished, vi } from 'vitest'
import { type Role, silentLogger } from '../../../src/base/index.ts'
import { Dashboard } from '../../../src/features/dashboard/node/dashboard.ts'
import type { OverviewView } from '../../../src/features/overview/spec.ts'
import type { OwnInterface } from '../../../src/net/interfaces/index.ts'
import { AuditRecorder } from '../../../src/node/audit/audit.ts'
import { RoleChecker } from '../../../src/node/roles/role-checker.ts'
import { DESK, FakeControl, STATUS } from '../../node/control/fake-control.ts'
import { OVERVIEW } from '../../node/control/fake-overview.ts'
import { controlOf } from '../../node/control/harness.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'

export async function served(view: Partial<OverviewView> = {}, role: Role = 'admin') {
  const control = new FakeControl()
  control.currentOverview = { ...OVERVIEW, ...view }
  const time = new VirtualTime()
  const disk = new Map<string, Uint8Array>()
  const interfaces: OwnInterface[] = [
    { name: 'wg0', kind: 'overlay', isDefault: false, addresses: ['127.0.0.2'] },
    { name: 'eth0', kind: 'hardware', isDefault: true, addresses: ['127.0.0.3'] },
  ]
  const events = { record: vi.fn() }
  const audit = new AuditRecorder({ record: () => undefined, listen: () => () => undefined }, DESK)
  const start = async () => {
    const dashboard = new Dashboard({
      dataDir: '/nonexistent',
      clock: time,
      scheduler: time,
      logger: silentLogger,
      identity: { nodeId: DESK },
      stores: { meta: { get: (key) => disk.get(key), put: async (key, value) => void disk.set(key, value) } },
      audit,
      rights: new RoleChecker({ self: STATUS.peerId, roleOf: () => role, nameOf: () => DESK }),
      events,
      control: controlOf(control, audit),
      interfaces: () => interfaces,
    })
    onTestFinished(() => dashboard.stop())
    await dashboard.start()
    return dashboard
  }
  const dashboard = await start()
  return { ...(await dashboard.link({ port: 0 })), dashboard, control, time, disk, events, interfaces, start }
}
