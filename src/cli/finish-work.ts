/** Lets a node finish its tasks before something that ends it, such as a restart. */
import { CORE_CALLS, type OrderRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { untilDrained } from './commands/drain.ts'
import { exitCodeOfSignal } from './exit-code.ts'

const LOOK_EVERY_MS = 1000

/**
 * Gives the node in `dataDir` no new tasks, waits for those that would end with it, and then calls `work`. Afterwards
 * the node gets tasks again, unless it was in maintenance before.
 * @returns `undefined` after Ctrl-C: `work` was not called.
 */
export async function finishWork<Result>(
  cli: Cli,
  dataDir: string,
  work: () => Promise<Result>,
): Promise<Result | undefined> {
  const client = cli.deps.connect(dataDir, CORE_CALLS)
  const self = (await client.nodes()).find((node) => node.self)
  if (self === undefined || self.orders.maintenance) return work()
  const order: OrderRequest = {
    node: self.nodeId,
    field: 'maintenance',
    on: true,
    reason: 'the node restarts when its tasks have ended',
    until: undefined,
    drainMs: undefined,
  }
  const given = await client.order(order)
  const interrupted = Promise.withResolvers<number>()
  const release = cli.io.onInterrupt((signal) => interrupted.resolve(exitCodeOfSignal(signal)))
  try {
    const finished = untilDrained(cli, given).then(() => untilDetached(cli, dataDir))
    const exitCode = await Promise.race([finished, interrupted.promise])
    if (exitCode === undefined) return await work()
    cli.exitCode = exitCode
    return undefined
  } finally {
    release()
    await client.order({ ...order, on: false, reason: undefined }).catch(() => sayHeld(cli, self.nodeId))
  }
}

const sayHeld = (cli: Cli, node: string): Promise<void> =>
  cli.say(
    `${node} stays in maintenance. When it runs again, \`populi admin maintenance ${node} --off\` gives it tasks.\n`,
  )

/** Commands of `populi run` end with the node on which they were typed, wherever they run. */
async function untilDetached(cli: Cli, dataDir: string): Promise<undefined> {
  for (let said = 0; ; ) {
    const tasks = await cli.deps.connect(dataDir, CORE_CALLS).tasks()
    const count = tasks.filter(({ attached, endedUnixMs }) => attached && endedUnixMs === undefined).length
    if (count === 0) return undefined
    if (count !== said)
      await cli.say(`Waiting for ${count} commands of \`populi run\` that were typed here.\n`)
    said = count
    await cli.io.pause(LOOK_EVERY_MS)
  }
}
