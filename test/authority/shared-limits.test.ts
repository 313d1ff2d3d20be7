import { expect, it } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'

/** The limits that decide how replicas apply an entry. */
const SHARED = {
  addressBytesMax: 512,
  addressesMax: 16,
  answersRememberedMax: 8192,
  credentialBytesMax: 1024,
  expireBatchMax: 256,
  idBytesMax: 128,
  inviteKeyBytesMax: 64,
  invitesMax: 256,
  leaseTtlMsMax: 3_600_000,
  leaseTtlMsMin: 1000,
  leasesMax: 10_000,
  legacyNodeIdBytesMax: 256,
  legacyNodeKeptMs: 3_600_000,
  legacyNodesMax: 500,
  mailFieldBytesMax: 256,
  mailKeyBytesMax: 4096,
  mailMessageBytesMax: 1_032_192,
  mailSourcesMax: 16,
  mailboxBytesMax: 33_554_432,
  mailboxRowsMax: 500_000,
  nodeRecordDepthMax: 8,
  revokeReasonBytesMax: 512,
  rosterMax: 1000,
  scheduleBytesMax: 16_384,
  scheduleNameBytesMax: 512,
  scheduleRunsKeptMax: 14,
  scheduleVersionsMax: 5,
  scheduleWhyCharsMax: 300,
  schedulesMax: 200,
  scopeKeyBytesMax: 2048,
  sessionInFlightMax: 256,
  sessionsMax: 1024,
  usedOnceMax: 50_000,
}

/** A replica applies the entries that it still has with the limits of its own version. So a change needs a new protocol and a migration. */
it('limits that decide how replicas apply entries are the same in every version, because the states would differ', () => {
  expect(LIMITS).toMatchObject(SHARED)
})
