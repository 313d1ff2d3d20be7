import { expect, test } from 'vitest'
import type { NodeId, PeerId } from '../../../src/base/index.ts'
import { buildDataDirWarnings } from '../../../src/node/authority/disk-warnings.ts'

const DESK = 'desk' as PeerId
const ATTIC = 'attic' as PeerId

function warnings(...peers: readonly PeerId[]): string {
  const members = peers.map((peer) => ({ peer, rejoins: peer === DESK ? ('lost' as const) : undefined }))
  const nameOf = (peer: PeerId) => peer as string as NodeId
  return buildDataDirWarnings({
    self: DESK,
    nameOf,
    isOldAndAlone: false,
    copy: undefined,
    doubled: [],
    members,
  })
    .map(({ message, hint }) => `${message}. ${hint}`)
    .join()
}

test('2 nodes, one lost its log: its owner is told to start the other', () => {
  expect(warnings(DESK, ATTIC)).toMatch(/^desk has lost its log\. .*, so start them$/)
})

test('1 node that lost its log: nobody may be left who can take it back, and its owner is told what to do then', () => {
  expect(warnings(DESK)).toMatch(/found a new mesh with `populi init` and another --data-dir$/)
})
