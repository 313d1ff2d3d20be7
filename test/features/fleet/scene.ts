/** A virtual mesh on whose machines the commands about the fleet are typed. */
import { silentLogger as logger, nodeId, present } from '../../../src/base/index.ts'
import { AbsenceControl } from '../../../src/features/fleet/node/absence-control.ts'
import { NodeDependentsFinder } from '../../../src/features/fleet/node/dependents.ts'
import { LocalAbsenceTest } from '../../../src/features/fleet/node/own-absence.ts'
import { RecentClients } from '../../../src/features/legacy/node/recent-clients.ts'
import type { ModelView } from '../../../src/features/models/spec.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { cli, type Ended } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'
import { done } from '../../node/support/expelling.ts'
import type { Options } from '../../node/support/task-scene.ts'
import type { VirtualMesh } from '../../node/support/virtual-mesh.ts'
import { Scene } from '../schedules/scene.ts'

interface Parts {
  readonly control: FakeControl
  readonly clients: RecentClients
}

export class Fleet {
  readonly schedules: Scene
  readonly mesh: VirtualMesh
  models: readonly ModelView[] = []
  /** An absent machine stays connected, as it would with a defect. */
  leaks = false
  private readonly parts = new Map<string, Parts>()

  private constructor(schedules: Scene) {
    this.schedules = schedules
    this.mesh = schedules.mesh
    for (const { name } of this.mesh.nodes) this.compose(name)
  }

  static async start(...init: Parameters<typeof Scene.start>): Promise<Fleet> {
    return new Fleet(await Scene.start(...init))
  }

  at = (name: string): Parts => present(this.parts.get(name), 'the machine')

  type = (at: string, line: string): Promise<Ended> =>
    done(this.mesh, cli(line.split(' '), { control: this.at(at).control }))

  submit(at: string, line: string, options: Options = {}): Submission {
    const request = { argv: line.split(' '), cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }
    return this.mesh.get(at).node.submitter.submit({ ...request, attached: false, ...options })
  }

  async boot(name: string): Promise<void> {
    await this.mesh.boot(name)
    this.compose(name)
  }

  private compose(name: string): void {
    const { node, registry, peer, time, meta, transport, schedules } = this.mesh.get(name)
    const context = {
      schedules: () => schedules.service,
      node,
      registry,
      clock: time,
      self: { peer, nodeId: nodeId(name) },
    }
    const clients = new RecentClients(time)
    const dependents = new NodeDependentsFinder({
      ...context,
      clients: clients.list,
      models: async () => this.models,
    })
    const control = new FakeControl()
    const parts = { ...context, meta, scheduler: time, logger }
    const ownAbsence = new LocalAbsenceTest(parts)
    transport.mayConnect = () => !ownAbsence.isCut || this.leaks
    const absence = new AbsenceControl({
      ...parts,
      ownAbsence,
      dependents,
      rights: node.rights,
      audit: { record: () => undefined },
      followCut: async () => this.mesh.net.attach(transport),
    })
    absence.start()
    control.absence = (request) => absence.ask(request)
    control.pause = (ms) => new Promise((resolve) => this.mesh.time.after(ms, resolve))
    control.depends = (request) => dependents.of(request)
    this.parts.set(name, { control, clients })
  }
}
