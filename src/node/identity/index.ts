/**
 * identity: the identity of this node, and how a machine becomes a member of the scope: keys and their files,
 * credentials, invites, and both sides of enrolment. It contacts no peer except the one that it enrols with, and uses
 * no database: `node/` stores what is replicated. The protocol and its reasons: docs/decisions/0005-enrolment.md.
 */
export { decryptAesGcm, encryptAesGcm, ZERO_NONCE_GCM_PARAMS } from './aes-gcm.ts'
export {
  type Credential,
  credentialExpiryOf,
  issueCredential,
  roleOfCredential,
  type SignedCredential,
  verifyCredential,
  verifyCredentialSignature,
} from './credential.ts'
export { createEnrolAnswer, type RosterPeer } from './enrol-answer.ts'
export { type FacadeTarget, listFacadeTargets, postJoinRequest } from './enrol-client.ts'
export { verifyEnrolRequest } from './enrol-request.ts'
export { createSystemBackOff, withBackOff } from './http-retries.ts'
export { type Identity, loadIdentity, refuseIfEnrolled } from './identity-file.ts'
export { type CreateStores, initScope, nodeIdOfHost } from './init-scope.ts'
export {
  createInvite,
  type InviteRecord,
  type MachineTraits,
  machineTraitsSchema,
  parseInvite,
} from './invite.ts'
export { joinScope } from './join-scope.ts'
export { nodeKeyPath } from './key-file.ts'
export {
  checkInviteMatchesMesh,
  describeMembership,
  type OwnMembership,
  readMembership,
  writeLeftMeshMarker,
} from './own-membership.ts'
export { createPrivateFile, ensurePrivateFolder } from './private-file.ts'
export { createNodeRecordSigner, createOrderSigner, type RecordSigner } from './record-signer.ts'
export { LegacyResultSigner } from './result-key.ts'
export { SigningKey } from './signing-key.ts'
