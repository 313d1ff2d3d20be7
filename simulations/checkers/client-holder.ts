import { parseLegacyJoinIndex } from '../../src/authority/index.ts'
import type { PeerId } from '../../src/base/index.ts'

/**
 * Whether this holder is a legacy client. It gets the same lease when it asks again, its span begins when the leader
 * proposes the grant, and a revoked lease ends at once.
 */
export const isClient = (holder: PeerId): boolean => parseLegacyJoinIndex(holder) !== undefined
