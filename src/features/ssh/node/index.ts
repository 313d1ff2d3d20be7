/** Tells the other machines the account of this node, because an `sshd` without root can log in only as that. */

import { userInfo } from 'node:os'
import { tryOrUndefined } from '../../../base/index.ts'
import type { FeatureParts } from '../../../node/index.ts'

export function create(): FeatureParts<Record<never, never>> {
  const account = tryOrUndefined(() => userInfo().username)
  return { handlers: {}, recordFields: () => ({ account }) }
}
