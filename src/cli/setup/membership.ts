/** `populi up --join` or `--new` on a machine that is already set up, as when a container restarts with the same command. */

import { CodedError, isErrorWithCode, toCodedError } from '../../base/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import type { Cli } from '../command.ts'
import type { LocalMembership } from '../deps.ts'
import { printable } from '../render/text.ts'
import { formatPopuliCommand } from './introduction.ts'

/** Whether the error means that this machine has left its mesh or its membership has expired. It then needs a new key to join. */
export const isMembershipEndedError = (thrown: unknown): thrown is CodedError =>
  isErrorWithCode(thrown, 'node.left', 'node.ended')

/**
 * Reads this machine's membership; `undefined` if it is not set up or its data is unreadable (reported later).
 * @throws CodedError `node.left`, `node.ended`
 */
export async function findMembership({ deps, dataDir }: Cli): Promise<LocalMembership | undefined> {
  try {
    return await deps.readMembership(dataDir)
  } catch (thrown) {
    if (isMembershipEndedError(thrown) || !(thrown instanceof CodedError)) throw thrown
    return undefined
  }
}

/** @throws CodedError `node.named` if the machine already has a node id and `wanted` differs from it. */
export function throwIfNodeIdDiffers(name: string | undefined, wanted: string | undefined): void {
  if (name !== undefined && wanted !== undefined && name !== wanted.trim().toLowerCase())
    throw new CodedError('node.named', { name, wanted })
}

interface Repeated {
  /** Reads the invite or the three words. `undefined` for `--new`. */
  readonly readGiven: (() => Promise<string>) | undefined
  readonly at: string | undefined
  readonly nodeId: string | undefined
  readonly settings: ConfigFlags
}

/**
 * Handles `--join` or `--new` on a machine that is already set up: checks that they match its mesh, and saves the settings.
 * @throws CodedError `store.exists`, `enrol.expelled`, `node.named`, `config.…`
 */
export async function reuseExistingSetup(cli: Cli, machine: LocalMembership, asked: Repeated): Promise<void> {
  const { deps, dataDir: path } = cli
  const { nodeId: node, scopeId: scope } = machine
  if (asked.readGiven === undefined && !machine.isFounder)
    throw new CodedError('store.exists', { path, node, scope })
  const doubt = asked.readGiven && (await checkGiven(cli, asked.readGiven, asked))
  throwIfNodeIdDiffers(node, asked.nodeId)
  if (await deps.isInUse(path))
    throw CodedError.fromShape({
      code: 'store.exists',
      message: `${node} belongs to the mesh ${scope}, and is already up`,
      hint: `${formatPopuliCommand(cli, 'status')} shows its state`,
    })
  const kept = await deps.keepSettings(path, asked.settings)
  if (cli.json) return
  const unused = doubt === undefined ? '' : ` --join is not used: ${printable(doubt)}.`
  await cli.say(
    `${node} belongs to the mesh ${scope} already, and starts in it.${unused} For another mesh, type ${formatPopuliCommand(cli, 'up', '--new-key')}.\n`,
  )
  if (asked.settings.lend === 'true' && !kept.includes('remote.lend'))
    await cli.say(`--lend does not undo an earlier No. ${formatPopuliCommand(cli, 'lend', 'on')} does.\n`)
}

/** Checks that the invite is for this machine's mesh. @returns why that could not be checked, such as expired words or a deleted invite file. */
async function checkGiven(
  { deps, dataDir }: Cli,
  readGiven: () => Promise<string>,
  { at, settings }: Repeated,
): Promise<string | undefined> {
  try {
    const given = await readGiven()
    const { looksLikeJoinWords } = await import('../../words/index.ts')
    const invite = looksLikeJoinWords(given)
      ? await deps.inviteForWords({ dataDir, words: given, at, settings, isMember: true })
      : given
    await deps.checkOwnInvite(dataDir, invite)
    return undefined
  } catch (thrown) {
    const { code, message } = toCodedError(thrown)
    if (code === 'store.exists' || code === 'enrol.expelled' || code === 'internal') throw thrown
    return message
  }
}
