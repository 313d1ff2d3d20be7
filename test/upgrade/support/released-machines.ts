/** Machines on which a released version is installed. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inject } from 'vitest'
import { CLI } from '../../../bootstrap/testbeds/demo-node.ts'
import type { Release } from '../../../bootstrap/testbeds/released/releases.ts'
import { present } from '../../../src/base/index.ts'
import { Machine } from './machine.ts'

export const TODAY = CLI

export class ReleasedMachines {
  readonly folder: string
  /** The released program. */
  readonly program: string
  private readonly machines: Machine[] = []

  private constructor(folder: string, program: string) {
    this.folder = folder
    this.program = program
  }

  static async of(release: Release): Promise<ReleasedMachines> {
    const folder = await mkdtemp(join(tmpdir(), 'populi-upgrade-'))
    return new ReleasedMachines(folder, present(inject('released').programs[release.version], 'its program'))
  }

  /** @param peerPort by default another one at each start. */
  add(
    name: string,
    program = this.program,
    peerPort = 0,
    env: Readonly<Record<string, string>> = {},
  ): Machine {
    const machine = new Machine(this.folder, name, program, peerPort, env)
    this.machines.push(machine)
    return machine
  }

  async end(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.end('SIGKILL')))
    // For a moment after their node, tasks still write to the folder.
    await rm(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
