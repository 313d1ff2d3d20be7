/** `populi up --new-key` archives the machine's data and sets it up as a new machine. It is for cloned disks and for moving to another mesh. */

import { isErrorWithCode, toCodedError } from '../../base/index.ts'
import type { Cli } from '../command.ts'
import { stopNode } from '../commands/down.ts'
import { findMembership, isMembershipEndedError } from './membership.ts'

/** Offers to set the machine up again with a new key. Asks only if it is no longer in its mesh, or is the sole node there and joins another. */
export async function offerSetupWithNewKey(cli: Cli, isJoining: boolean): Promise<boolean> {
  const found = await findMembership(cli).catch((thrown: unknown) => {
    if (!isMembershipEndedError(thrown)) throw thrown
    return 'out' as const
  })
  if (found === 'out')
    return ask(cli, 'This machine does not belong to its mesh any more.', 'Set it up again, with a new key?')
  const machine = isJoining ? await readMeshNodeIds(cli) : undefined
  if (machine === undefined || machine.others.length > 0) return false
  const state = `${machine.nodeId} belongs to a mesh of its own, which has no other machine.`
  return ask(cli, state, 'Leave that mesh, and join the other one?')
}

async function ask(cli: Cli, state: string, question: string): Promise<boolean> {
  const [{ askYesOrNo }, { TerminalPrompter }] = await Promise.all([
    import('./questions.ts'),
    import('./terminal.ts'),
  ])
  const person = new TerminalPrompter(cli, 'joining')
  await person.tell(`${state}\n`)
  const isAgreed = await askYesOrNo(person, question, true)
  // Keep stdin open if the user agreed: setup asks more questions, and stdin cannot be reopened.
  if (!isAgreed) await person.close()
  return isAgreed
}

export async function readMeshNodeIds(
  cli: Cli,
): Promise<{ readonly nodeId: string; readonly others: readonly string[] } | undefined> {
  try {
    const nodes = await cli.client.nodes()
    const own = nodes.find(({ self }) => self)
    const others = nodes.filter(({ self, status }) => !self && status !== 'legacy')
    return own && { nodeId: own.nodeId, others: others.map(({ nodeId }) => nodeId) }
  } catch (thrown) {
    ignoreNotRunning(thrown)
    return cli.deps.machineAtRest(cli.dataDir)
  }
}

/** Sets the machine up with a new key. On failure, restores the previous data and restarts the service. */
export async function setUpWithNewKey(cli: Cli, setUp: () => Promise<void>): Promise<void> {
  const service = await cli.deps.service.status()
  // Count a starting or restarting service as active too: on a cloned machine, the service is in a restart loop.
  const isServed =
    service?.dataDir === cli.dataDir && service.state !== 'stopped' && service.state !== 'failed'
  // Stop the service first, or it would restart the node.
  if (isServed) await cli.deps.service.stop()
  try {
    await stopNode(cli, isServed).catch(ignoreNotRunning)
    await archiveAndSetUp(cli, setUp)
  } catch (thrown) {
    if (isServed) await restartService(cli)
    throw thrown
  }
}

async function archiveAndSetUp(cli: Cli, setUp: () => Promise<void>): Promise<void> {
  const moved = await cli.deps.archiveDataDir(cli.dataDir)
  if (moved === undefined) return setUp()
  try {
    await cli.say(
      `The former data of this machine are in ${moved.path}. They contain its former key, so delete them when you need nothing of them. Results and data of servers that were not downloaded are in its folder \`files\`.\n`,
    )
    await setUp()
  } catch (thrown) {
    if (moved.putBack()) await cli.say('This machine is as it was before.\n')
    throw thrown
  }
}

/** Restarts the service after a failed setup. A restart error is only a warning, so that it does not mask the setup error. */
async function restartService(cli: Cli): Promise<void> {
  try {
    await cli.deps.service.restart()
  } catch (thrown) {
    await cli.tell(toCodedError(thrown).message)
  }
}

function ignoreNotRunning(thrown: unknown): void {
  if (!isErrorWithCode(thrown, 'node.not_running', 'store.absent')) throw thrown
}
