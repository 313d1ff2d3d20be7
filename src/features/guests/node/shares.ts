/** What the owner shares with each guest: named paths, the private files in them, and the machine's network. */

import { CodedError } from '../../../base/index.ts'
import type { GuestShare, Host } from '../../../node/index.ts'

export const listSharedPaths = (
  { paths }: GuestShare,
  named: Host['config']['paths'],
): readonly { name: string; path: string }[] =>
  Object.entries(named).flatMap(([name, path]) => (paths.includes(name) ? { name, path } : []))

/** The command in the error repeats what the guest already has, because `populi guests share` replaces the whole share. */
export function createNotSharedError(
  { registry, config }: Host,
  share: GuestShare,
  what: string,
  option: string,
): CodedError {
  const words = [
    registry.nameOf(share.peer),
    ...listSharedPaths(share, config.paths).map(({ name }) => `--path ${name}`),
    ...(share.privateFiles ? ['--private-files'] : []),
    ...(share.hostNetwork ? ['--host-network'] : []),
    option,
  ]
  return new CodedError('guest.not_shared', { what, share: words.join(' ') })
}
