/** Runs cells one after another on a mesh, and several meshes in parallel. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { type Containers, DrillMesh, type Stage } from './drill-mesh.ts'
import type { Verdict } from './judge.ts'

/**
 * How often a cell is run at most. On a busy machine a lease sometimes expires, or a step is reached too late. So a
 * cell is repeated if every promise was kept and only the end differs from the expected one.
 */
const TURNS_MAX = 3

export interface CellPlan {
  readonly step: { readonly name: string }
  readonly fault: { readonly name: string }
}

interface RunInit<Plan extends CellPlan> {
  readonly cells: readonly Plan[]
  /** @throws DrillFailure when the cell could not be carried out. */
  readonly play: (plan: Plan, stage: Stage) => Promise<Verdict>
  readonly folder: string
  readonly lanes: number
  readonly ttlMs: number
  readonly isIsolated: boolean
  readonly containers?: Containers | undefined
  readonly onVerdict: (verdict: Verdict) => void
}

/** @returns the verdicts in the order of `cells`. */
export async function runCells<Plan extends CellPlan>(init: RunInit<Plan>): Promise<readonly Verdict[]> {
  const waiting = init.cells.map((plan, index) => ({ plan, index }))
  const verdicts: Verdict[] = []
  const lanes = Math.min(init.lanes, waiting.length)
  await Promise.all(
    Array.from({ length: lanes }, async (_, index) => {
      const lane = new Lane(init, index)
      try {
        for (let cell = waiting.shift(); cell !== undefined; cell = waiting.shift()) {
          const verdict = await lane.run(cell.plan, cell.index)
          verdicts[cell.index] = verdict
          init.onVerdict(verdict)
        }
      } finally {
        await lane.end()
      }
    }),
  )
  return verdicts
}

/** Runs cells on one mesh at a time. */
class Lane<Plan extends CellPlan> {
  private readonly init: RunInit<Plan>
  private readonly number: number
  private meshes = 0
  private mesh: DrillMesh | undefined

  constructor(init: RunInit<Plan>, number: number) {
    this.init = init
    this.number = number
  }

  /** Repeats the cell until the task ends as expected. A broken promise is final. */
  async run(plan: Plan, index: number): Promise<Verdict> {
    for (let turn = 1; ; turn += 1) {
      const folder = join(this.init.folder, `cell-${index}-${turn}`)
      mkdirSync(folder, { recursive: true })
      const verdict = { ...(await this.try(plan, folder)), turns: turn }
      if (verdict.ok || !verdict.keepsPromises || turn === TURNS_MAX) return verdict
    }
  }

  async end(): Promise<void> {
    await this.mesh?.end()
    this.mesh = undefined
  }

  private async try(plan: Plan, folder: string): Promise<Verdict> {
    try {
      this.mesh ??= await this.form()
      const { play, ttlMs, containers } = this.init
      return await play(plan, { mesh: this.mesh, ttlMs, folder, containers })
    } catch (thrown) {
      // The state of this mesh is unknown, so the next turn gets a new one.
      await this.end()
      return notCarriedOut(plan, thrown)
    }
  }

  private form(): Promise<DrillMesh> {
    const { folder, ttlMs, isIsolated, containers } = this.init
    this.meshes += 1
    const own = join(folder, `mesh-${this.number}-${this.meshes}`)
    mkdirSync(own, { recursive: true })
    return DrillMesh.form({ folder: own, lane: this.number, ttlMs, isIsolated, containers })
  }
}

function notCarriedOut({ step, fault }: CellPlan, thrown: unknown): Verdict {
  const why = thrown instanceof Error ? thrown.message : String(thrown)
  return {
    step: step.name,
    fault: fault.name,
    outcome: 'not carried out',
    starts: 0,
    finalResults: 0,
    ok: false,
    // No broken promise was seen.
    keepsPromises: true,
    turns: 1,
    violations: [why],
    tookMs: 0,
  }
}
