/** A virtual mesh whose machines give out cores and memory, and the check that none gives out more than it has. */
import { expect } from 'vitest'
import type { Resources } from '../../../src/base/index.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { type Options, TaskScene } from './task-scene.ts'

export interface Size {
  cores: number
  memoryMib?: number
  /** What the owner's programs use. A test may change it. */
  ownersMib?: number
  busyCores?: number
  isOnBattery?: boolean
}

export class SizedMesh {
  readonly scene: TaskScene
  readonly sizes: Readonly<Record<string, Size>>

  private constructor(scene: TaskScene, sizes: Readonly<Record<string, Size>>) {
    this.scene = scene
    this.sizes = sizes
  }

  /** @param sizes a machine without one is that of a submitter: it has one core, and does not lend itself. */
  static async start(names: readonly string[], sizes: Readonly<Record<string, Size>>): Promise<SizedMesh> {
    const scene = await TaskScene.start({}, {}, [...names], (mesh) => {
      for (const name of names) {
        const size = sizes[name] ?? { cores: 1, memoryMib: 1024 }
        const { cores, memoryMib = 65_536 } = size
        mesh.facts.set(name, { remote_execute: name in sizes, capabilities: { cpu_cores: cores } })
        mesh.machines.set(name, {
          total: { cores, memoryMib },
          availableMib: () => memoryMib - (size.ownersMib ?? 0),
          usedMibOf: () => 0,
          busyCores: () => size.busyCores ?? 0,
          isOnBattery: () => size.isOnBattery === true,
        })
      }
    })
    return new SizedMesh(scene, sizes)
  }

  get time() {
    return this.scene.mesh.time
  }

  submit(at: string, line: string, resources?: Resources, options: Options = {}): Submission {
    const request = { argv: line.split(' '), cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }
    const demand = { ...options.demand, ...(resources && { resources }) }
    return this.scene.mesh.get(at).node.submitter.submit({ ...request, attached: false, ...options, demand })
  }

  sweep(at: string, size: number, line: string, resources?: Resources, options: Options = {}): Submission {
    return this.submit(at, line, resources, { ...options, array: { indices: [[1, size]], ...options.array } })
  }

  spansAt(name: string) {
    return this.scene.mesh.get(name).executor.spans
  }

  /** The highest sum over the commands that ran at the same time. */
  peakAt(name: string, weight: (env: Readonly<Record<string, string>>) => number = coresIn): number {
    const changes = this.spansAt(name).flatMap(({ from, to = Number.POSITIVE_INFINITY, env }) => [
      { at: from, by: weight(env) },
      { at: to, by: -weight(env) },
    ])
    let [sum, peak] = [0, 0]
    for (const { by } of changes.sort((one, other) => one.at - other.at || one.by - other.by)) {
      sum += by
      peak = Math.max(peak, sum)
    }
    return Number(peak.toFixed(3))
  }

  judge(): void {
    this.scene.judge()
    for (const [name, { cores, memoryMib = 65_536 }] of Object.entries(this.sizes)) {
      expect(this.peakAt(name), `cores of ${name}`).toBeLessThanOrEqual(cores)
      expect(
        this.peakAt(name, (env) => Number(env['MIB'] ?? 0)),
        `memory of ${name}`,
      ).toBeLessThanOrEqual(memoryMib)
    }
  }
}

const coresIn = (env: Readonly<Record<string, string>>): number => Number(env['POPULI_CORES'] ?? 0)
