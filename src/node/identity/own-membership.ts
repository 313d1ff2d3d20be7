/** Reads which mesh a data directory belongs to. Does not open the store, because a starting node needs the store's lock. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  CodedError,
  type NodeId,
  type PeerId,
  type Role,
  type ScopeId,
  SystemClock,
  type UnixMs,
} from '../../base/index.ts'
import { replaceFileSync } from '../../os/index.ts'
import { credentialExpiryOf, roleOfCredential } from './credential.ts'
import { type FacadeTarget, listFacadeTargets, postEnrolRequest } from './enrol-client.ts'
import { createEnrolRequest } from './enrol-request.ts'
import { type Identity, loadIdentity } from './identity-file.ts'
import { type Invite, parseInvite } from './invite.ts'
import { isFinalRefusal } from './join-scope.ts'

export interface OwnMembership {
  readonly nodeId: NodeId
  readonly scopeId: ScopeId
  readonly peerId: PeerId
  /** The rights of the machine in the mesh. */
  readonly role: Role
  /** When the membership expires, if the invite limited its duration. */
  readonly untilUnixMs?: UnixMs
  readonly dataDir: string
}

export function describeMembership(
  { nodeId, scopeId, peerId, credential }: Identity,
  dataDir: string,
): OwnMembership {
  const untilUnixMs = credentialExpiryOf(credential)
  const role = roleOfCredential(credential)
  return { nodeId, scopeId, peerId, role, ...(untilUnixMs && { untilUnixMs }), dataDir }
}

/** @throws CodedError `node.left`; as `loadIdentity` */
export async function readMembership(
  dataDir: string,
): Promise<OwnMembership & { readonly isFounder: boolean }> {
  const identity = await loadIdentity(dataDir, new SystemClock().wall())
  if (existsSync(leftPath(dataDir))) throw new CodedError('node.left', { path: dataDir })
  return { ...describeMembership(identity, dataDir), isFounder: identity.roster.length === 1 }
}

const leftPath = (dataDir: string): string => join(dataDir, 'left')

/** Writes a marker file, so that `readMembership` can see that this node has left without reading the admin orders in the store. */
export function writeLeftMeshMarker(dataDir: string): void {
  try {
    replaceFileSync(leftPath(dataDir), '', 0o600)
  } catch {
    // Ignore the failure: the marker only improves hints to the user. The stored admin orders still keep the node from starting.
  }
}

/**
 * Checks that an invite is for the mesh that the folder already belongs to, without consuming the invite.
 * @throws CodedError `enrol.invite_malformed`; `store.exists` for another mesh; `enrol.expelled`
 */
export async function checkInviteMatchesMesh(dataDir: string, text: string, proxy?: string): Promise<void> {
  const now = new SystemClock().wall()
  const invite = parseInvite(text)
  const identity = await loadIdentity(dataDir, now)
  const { scopeId: scope, nodeId: node } = identity
  if (invite.scopeId !== scope) throw new CodedError('store.exists', { path: dataDir, scope, node })
  if (invite.expiresUnixMs > now && (await isExpelled(identity, invite, proxy)))
    throw new CodedError('enrol.expelled')
}

/**
 * Asks the inviting machine over HTTP, because peers refuse connections from an expelled machine. The request omits the invite's secret,
 * so it cannot consume the invite. The mesh reports an expulsion before it checks the secret.
 */
async function isExpelled(
  { key, nodeId }: Identity,
  invite: Invite,
  proxy: string | undefined,
): Promise<boolean> {
  const withoutSecret = { ...invite, derivedKey: new Uint8Array(invite.derivedKey.length) }
  const request = createEnrolRequest(withoutSecret, key, { nodeId, addresses: [] })
  const others = new AbortController()
  const ask = (target: FacadeTarget): Promise<boolean> =>
    postEnrolRequest(target, request, others.signal).then(
      () => false,
      (thrown: unknown) => {
        if (!(thrown instanceof CodedError) || !isFinalRefusal(thrown)) throw thrown
        return thrown.code === 'enrol.expelled'
      },
    )
  // If no address responds, assume "not expelled": an enrolled node must be able to start while the inviting machine is offline.
  return Promise.any(invite.urls.flatMap((url) => listFacadeTargets(url, proxy)).map(ask))
    .catch(() => false)
    .finally(() => others.abort())
}
