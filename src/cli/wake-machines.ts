import { findMatchingName } from '../base/values/index.ts'
import type { Cli } from './command.ts'

/** Wakes the sleeping machines among `names`, and returns when they answer. The name of a task stands for its machine. @throws CodedError `wake.*` */
export async function wakeNamedMachines(cli: Cli, names: readonly string[]): Promise<void> {
  // Failed lookups are ignored, because the calling command reports an absent node or an unknown name.
  const nodes = await cli.client.nodes().catch(() => [])
  const asleep = new Set<string>(nodes.filter(({ isAsleep }) => isAsleep).map(({ nodeId }) => nodeId))
  if (asleep.size === 0) return
  const known = nodes.map(({ nodeId }) => nodeId)
  const findWorker = async (name: string): Promise<string | undefined> =>
    (await cli.client.task(await cli.task(name))).node
  for (const name of new Set(names)) {
    const node = findMatchingName(name, known) ?? (await findWorker(name).catch(() => undefined))
    if (node !== undefined && asleep.delete(node))
      await cli.features.find((one) => one.wake)?.wake?.(cli, node)
  }
}
