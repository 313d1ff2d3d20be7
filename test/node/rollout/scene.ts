/** Three virtual machines with switches and an event log, connected as in a real node. */
import { nodeId, silentLogger } from '../../../src/base/index.ts'
import { Audit } from '../../../src/node/audit/audit.ts'
import { loadConfig } from '../../../src/node/config/index.ts'
import type { SwitchChange, SwitchesView } from '../../../src/node/control/index.ts'
import { EventLog } from '../../../src/node/events/event-log.ts'
import { Switches } from '../../../src/node/rollout/switches.ts'
import { switchingParts } from '../../../src/node/switching.ts'
import { temporaryFolder } from '../control/harness.ts'
import { TaskScene } from '../support/task-scene.ts'
import type { VirtualMesh } from '../support/virtual-mesh.ts'

const NAMES = ['a', 'b', 'c'] as const
type Name = (typeof NAMES)[number]
const NO_FILE = { found: [], append: async () => undefined, close: async () => undefined }

async function boot(mesh: VirtualMesh, name: Name, dataDir: string) {
  const config = loadConfig({ dataDir, env: {}, flags: { lend: true } })
  const switches = new Switches(dataDir, config)
  const files = { mesh: NO_FILE, work: NO_FILE, pause: async () => undefined }
  const events = new EventLog({ clock: mesh.time, logger: silentLogger, ...files })
  mesh.get(name).log = events
  await mesh.boot(name, { remote: config.remote })
  const { node, transport, book, time } = mesh.get(name)
  const identity = { nodeId: nodeId(name) }
  const audit = new Audit(events, identity.nodeId)
  const opened = { dataDir, config, switches, events, audit, identity, book, clock: time }
  return { ...opened, node, ...switchingParts(opened, node, transport, async () => undefined) }
}

export async function switchScene() {
  const tasks = await TaskScene.start()
  const { mesh } = tasks
  const at = {} as Record<Name, Awaited<ReturnType<typeof boot>>>
  const restart = async (name: Name): Promise<void> => {
    if (mesh.get(name).up) mesh.kill(name)
    at[name] = await boot(mesh, name, at[name]?.dataDir ?? (await temporaryFolder()))
    await mesh.time.run(2000)
  }
  for (const name of NAMES) await restart(name)
  /** Lets time pass until the promise has settled. */
  const settled = async <Result>(promise: Promise<Result>): Promise<Result> => {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => {
      isSettled = true
    })
    await mesh.time.until('the node has answered', () => isSettled)
    return promise
  }
  const turn = (name: Name, change: Omit<SwitchChange, 'name'>): Promise<SwitchesView> =>
    settled(at[name].switchControl.ask({ change: { name: 'remote', ...change } }))
  const whereOn = (): string => NAMES.filter((name) => at[name].config.remote.remoteExecute).join('')
  return { tasks, mesh, at, restart, settled, turn, whereOn }
}
