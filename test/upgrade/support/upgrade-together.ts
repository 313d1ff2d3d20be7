import { freePorts } from '../../../bootstrap/bench/contestant.ts'
import { untilConnected } from '../../e2e/support/conditions.ts'
import type { Machine } from './machine.ts'
import { type ReleasedMachines, TODAY } from './released-machines.ts'

/** Nodes that stop at the same time find each other again only if one keeps its address. */
export async function addWithFixedPort(released: ReleasedMachines, name: string): Promise<Machine> {
  const [port] = await freePorts(1)
  return released.add(name, released.program, port)
}

/** Ends all nodes, starts them with today's version, and waits until they are connected. */
export async function upgradeTogether(
  machines: readonly Machine[],
  end = (machine: Machine): Promise<void> => machine.end('SIGKILL'),
): Promise<void> {
  await Promise.all(machines.map(end))
  for (const machine of machines) machine.install(TODAY)
  await Promise.all(machines.map((machine) => machine.up()))
  await untilConnected(machines)
}
