/** Three production machines and a laptop as real processes, and what happens to them during an absence. */

import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError, present } from '../../../src/base/index.ts'
import type { AbsenceView } from '../../../src/features/fleet/spec.ts'
import { type ControlClient, controlClient } from '../../testbeds/control-client.ts'
import { CliFailure, DemoNode } from '../../testbeds/demo-node.ts'
import { formMesh } from '../../testbeds/form-mesh.ts'
import { DrillFailure } from '../drill-failure.ts'
import { becomes, until } from '../waiting.ts'
import { dueLines, KEPT, OFFLINE, PERIOD_MS, SCHEDULES, type Traces } from './traces.ts'

const TIMEOUT_MS = 240_000
const POLL_MS = 250

const controlOf = ({ dataDir }: DemoNode): ControlClient => controlClient(dataDir)

export class Household {
  private readonly servers: readonly [DemoNode, DemoNode, DemoNode]
  private readonly laptop: DemoNode
  private readonly linesPath: string
  private readonly say: (text: string) => void

  constructor(folder: string, say: (text: string) => void) {
    // No lease should expire only because the machine is slow.
    const machine = (name: string, role = 'production'): DemoNode =>
      new DemoNode(folder, name, { POPULI_NODE_ROLE: role, POPULI_LEASE_TTL_MS: '60000' })
    this.servers = [machine('desk'), machine('attic'), machine('box')]
    this.laptop = machine('laptop', 'workstation')
    this.linesPath = join(folder, 'lines')
    this.say = say
  }

  async play(minutes: number): Promise<Traces> {
    const { laptop, say } = this
    const [desk, attic, box] = this.servers
    await writeFile(this.linesPath, '')
    await formMesh(desk, [attic, box, laptop], say)
    await this.addSchedules()
    say((await attic.cli(['depends', laptop.name])).trimEnd())
    say((await attic.cli(['absence', laptop.name, '--for', `${minutes}m`, '--no-wait'])).trimEnd())
    await this.workOffline(box)
    await this.killLeader()
    const view = await this.verdict(attic, minutes)
    if (view.state === 'passed') {
      say((await laptop.cli(['absence', laptop.name, '--wait'])).trimEnd())
      await becomes(() => this.haveRun([...dueLines(view), ...KEPT]), TIMEOUT_MS, POLL_MS)
    }
    return { view, lines: await this.lines() }
  }

  async end(): Promise<void> {
    await Promise.all([...this.servers, this.laptop].map((node) => node.end('SIGKILL')))
  }

  /** The laptop is their author, as it would be in a real household. */
  private async addSchedules(): Promise<void> {
    const { laptop, servers } = this
    for (const node of [...servers, laptop])
      await this.until(`${node.name} knows all machines and the leader`, async () => {
        const nodes = await controlOf(node).nodes()
        const known = nodes.filter(({ status, fleetRole }) => status === 'alive' && fleetRole !== undefined)
        return known.length > servers.length && nodes.some(({ authority }) => authority === 'leader')
      })
    const cron = `*/${PERIOD_MS / 1000} * * * * *`
    for (const name of SCHEDULES)
      await this.until(`${name} is added`, async () => {
        await laptop.cli([
          'schedule',
          'add',
          name,
          '--cron',
          cron,
          '--absolute-paths',
          '--',
          ...this.writing(name),
        ])
        return true
      })
  }

  private async workOffline(server: DemoNode): Promise<void> {
    const { laptop } = this
    await this.until('the laptop has left', async () =>
      (await controlOf(laptop).nodes()).every(({ link }) => link?.path === undefined),
    )
    // The task for the laptop itself is kept only if it needs a lease.
    const places = [[laptop.name, '--fallback', 'none'], [server.name]]
    await Promise.all([
      laptop.cli(['run', '--', ...this.writing(OFFLINE)]),
      ...KEPT.map((name, at) =>
        laptop.cli(['submit', '--on', ...(places[at] ?? []), '--', ...this.writing(name)]),
      ),
    ])
    await laptop.end('SIGKILL')
    await laptop.up()
    this.say(`laptop has run a command offline, keeps ${KEPT.length} tasks, and was killed and started again`)
  }

  /** It dies between two due times, because a run that is killed may rightly be repeated. The other two then serve one without it. */
  private async killLeader(): Promise<void> {
    const [, attic] = this.servers
    let found: DemoNode | undefined
    await this.until('a leader has no open run', async () => {
      const { authority } = await attic.status()
      const { schedules } = await controlOf(attic).schedules({ does: 'list' })
      const isIdle = schedules.every(
        ({ runs: [newest], dueSinceUnixMs, nextUnixMs = 0 }) =>
          newest?.state === 'completed' &&
          dueSinceUnixMs === undefined &&
          nextUnixMs - Date.now() > PERIOD_MS / 5,
      )
      found = this.servers.find(({ name }) => name === authority.leader)
      return isIdle && found !== undefined
    })
    const leader = present(found, 'the leader')
    await leader.end('SIGKILL')
    const { length } = await this.lines()
    if ((await this.show(this.laptop)).state !== 'away')
      throw new DrillFailure('the absence ended before the leader was killed; give more --minutes')
    // The observer must not be off for long.
    if (leader !== attic)
      await this.until(
        'the schedules run under a new leader',
        async () => (await this.lines()).length >= length + SCHEDULES.length,
      )
    await leader.up()
    this.say(`the leader ${leader.name} was killed and started again`)
  }

  private async verdict(observer: DemoNode, minutes: number): Promise<AbsenceView> {
    const isOver = async (): Promise<boolean> =>
      ['passed', 'failed'].includes((await this.show(observer)).state)
    await this.until('the verdict', isOver, minutes * 60_000 + TIMEOUT_MS)
    return this.show(observer)
  }

  private show(at: DemoNode): Promise<AbsenceView> {
    return controlOf(at).absence({ does: 'show', node: this.laptop.name })
  }

  private writing(name: string): readonly string[] {
    return ['sh', '-c', 'echo "$0" $POPULI_DUE_TIME >> "$1"', name, this.linesPath]
  }

  private async lines(): Promise<readonly string[]> {
    return (await readFile(this.linesPath, 'utf8')).split('\n')
  }

  private async haveRun(wanted: readonly string[]): Promise<boolean> {
    const lines = await this.lines()
    return wanted.every((line) => lines.includes(line))
  }

  /** On a slow machine, a node may have no leader or no answer for a moment. */
  private until(what: string, condition: () => Promise<boolean>, withinMs = TIMEOUT_MS): Promise<void> {
    const tried = (): Promise<boolean> =>
      condition().catch((thrown: unknown) => {
        if (!(thrown instanceof CodedError || thrown instanceof CliFailure)) throw thrown
        this.say(`trying again: ${thrown.message}`)
        return false
      })
    return until(what, withinMs, tried, POLL_MS)
  }
}
