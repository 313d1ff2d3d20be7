/** `populi down` stops the node of a data directory, whether a terminal, `up --detach` or the service runs it. */

import type { Command } from 'commander'
import { CodedError, isErrorWithCode } from '../../base/index.ts'
import { UPGRADE_CALLS } from '../../node/control/index.ts'
import { sendSignal } from '../../os/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { printable } from '../render/text.ts'
import { findNodeProcess } from '../service/node-process.ts'

const POLL_MS = 200
const STOPS_NAMED_MAX = 5

export function addDownCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'down', {
    group: 'mesh',
    summary: 'stop the node of this machine in good order',
    guessedAs: { stop: (args) => (args.length === 0 ? [] : undefined) },
    description:
      'The command returns when the node has ended, and says what stops with it. It ends the tasks that run on this machine, also after a crash of the node; to let them finish first, use `populi drain NODE --wait`. A service starts again with the machine.',
    examples: ['populi down'],
    run: async () => {
      const service = await cli.deps.service.status()
      const isService = service?.dataDir === cli.dataDir
      const isServed = isService && service.state !== 'stopped' && service.state !== 'failed'
      const { stops, runningHere } = await whatStops(cli)
      // Stop the service first, or it would restart the node.
      if (isServed) await cli.deps.service.stop()
      const orphans = await stopNode(cli, isServed)
      const count = runningHere || orphans
      const startsAtBoot = isService && service.startsAtBoot
      const next = startsAtBoot
        ? ' It starts again with this machine. `populi service restart` starts it now, and `populi service remove` removes the service.'
        : ''
      const answer = { dataDir: cli.dataDir, startsAtBoot, ...(stops.length > 0 && { stops }) }
      const ended = count === 0 ? '' : `, and has ended ${count === 1 ? '1 task' : `${count} tasks`}`
      await cli.answer(answer, () => `The node has stopped${ended}.${stopsText(stops)}${next}\n`)
    },
  })
}

/** Lists the work that stops with this node. Query errors are ignored, so that they cannot block the shutdown. */
async function whatStops(cli: Cli): Promise<{ stops: readonly { message: string }[]; runningHere: number }> {
  const ignoreCoded = (thrown: unknown): undefined => {
    if (!(thrown instanceof CodedError)) throw thrown
  }
  const status = await cli.clientOf(UPGRADE_CALLS).status().catch(ignoreCoded)
  const asked = cli.features.map((feature) => (status && feature.stopsWith?.(cli, status.nodeId)) ?? [])
  const stops = await Promise.all(asked).catch(ignoreCoded)
  return { stops: stops?.flat() ?? [], runningHere: status?.runningHere ?? 0 }
}

function stopsText(stops: readonly { message: string }[]): string {
  if (stops.length === 0) return ''
  const named = stops.slice(0, STOPS_NAMED_MAX).map(({ message }) => printable(message))
  const more = stops.length > named.length ? `; and ${stops.length - named.length} more` : ''
  return ` These depended on it: ${named.join('; ')}${more}.`
}

/**
 * @returns how many tasks were ended that ran without a node.
 * @throws CodedError `node.not_running`, unless there were such tasks, or the service has just stopped the node
 */
export async function stopNode(cli: Cli, isStopped: boolean): Promise<number> {
  const client = cli.clientOf(UPGRADE_CALLS)
  try {
    await client.stop().catch(async (thrown: unknown) => {
      // A node without this call stops at a signal.
      const isUnknown = isErrorWithCode(thrown, 'wire.unknown_type')
      const node = isUnknown && findNodeProcess(cli.dataDir, (await client.status()).pid)
      if (!node) throw thrown
      sendSignal(node.pid, 'SIGTERM')
    })
  } catch (thrown) {
    if (!isErrorWithCode(thrown, 'node.not_running')) throw thrown
    const ended = await cli.deps.endSurvivingTasks(cli.dataDir)
    if (isStopped || ended > 0) return ended
    throw thrown
  }
  while (await cli.deps.isInUse(cli.dataDir)) await cli.io.pause(POLL_MS)
  // The node may have crashed while it stopped.
  return cli.deps.endSurvivingTasks(cli.dataDir)
}
