/** Finds the machines that have versions of a data set. */

import type { PeerId } from '../../../base/index.ts'
import type { Host } from '../../../node/index.ts'
import { LIST_VERSIONS } from './messages.ts'

/** A machine that has just gone to sleep must not delay each task for long. */
const LIST_MS_MAX = 2000

/** A state that a machine has. */
export interface Offer {
  readonly peer: PeerId
  readonly state: string
  readonly checkedUnixMs: number
}

export const isOn = ({ identity, node: { membership } }: Host, peer: PeerId): boolean =>
  peer === identity.peerId || (membership.isReachable(peer) && membership.member(peer)?.status !== 'dead')

/**
 * Asks the admins, and the `holders` of a task. Other machines are not trusted with its data, because a state does not prove the content.
 * @returns their states, the newest first. `silent`: the holders that could not tell.
 */
export async function askForVersions(
  host: Host,
  source: PeerId,
  path: string,
  holders: readonly string[],
): Promise<{ offers: Offer[]; silent: PeerId[]; isFetching: boolean }> {
  const { registry, node } = host
  const peers = registry
    .list()
    .map(({ peer }) => peer)
    .filter(
      (peer) => (registry.isAdmin(peer) || holders.includes(peer)) && registry.endOf(peer) === undefined,
    )
  const answers = await Promise.all(
    peers.map(async (peer) =>
      isOn(host, peer)
        ? await node.rpc.request(peer, LIST_VERSIONS, { source, path }, LIST_MS_MAX).catch(() => undefined)
        : undefined,
    ),
  )
  return {
    offers: peers
      .flatMap((peer, at) => (answers[at]?.versions ?? []).map((one) => ({ ...one, peer })))
      .sort((one, other) => other.checkedUnixMs - one.checkedUnixMs),
    silent: peers.filter((peer, at) => answers[at] === undefined && holders.includes(peer)),
    isFetching: answers.some((one) => one?.isFetching),
  }
}
