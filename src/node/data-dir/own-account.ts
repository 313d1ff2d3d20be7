/** Data directories from 0.3 on serve legacy clients without a token only to the node's account. Older ones stay as they were. */
import type { MetaStore } from '../../store/index.ts'
import type { WholeConfig } from '../config/index.ts'

const KEY = 'own-account-only'

export const markOwnAccountOnly = (meta: MetaStore): Promise<void> => meta.put(KEY, Uint8Array.of(1))

export const servesOtherAccounts = ({ facade }: WholeConfig, meta: MetaStore): boolean =>
  facade.otherAccounts ?? meta.get(KEY) === undefined
