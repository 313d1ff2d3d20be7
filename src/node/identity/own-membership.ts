/** Tells to which mesh a data directory belongs. It does not open the store, whose lock a starting node needs. */
import { existsSync, writeFileSync } from 'node:fs'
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
import { endOfCredential, roleOfCredential } from './credential.ts'
import { postEnrolRequest, type Target, targetsAt } from './enrol-client.ts'
import { createEnrolRequest } from './enrol-request.ts'
import { type Identity, loadIdentity } from './identity-file.ts'
import { type Invite, parseInvite } from './invite.ts'

const EXIT_REFUSED = 4

export interface OwnMembership {
  readonly nodeId: NodeId
  readonly scopeId: ScopeId
  readonly peerId: PeerId
  /** The rights of the machine in the mesh. */
  readonly role: Role
  /** Until when it belongs to the mesh, if the invite has set an end. */
  readonly untilUnixMs?: UnixMs
  readonly dataDir: string
}

export function describeMembership(
  { nodeId, scopeId, peerId, credential }: Identity,
  dataDir: string,
): OwnMembership {
  const untilUnixMs = endOfCredential(credential)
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

/** Lets `readMembership` know what the orders in the store say. */
export function markAsLeft(dataDir: string): void {
  try {
    writeFileSync(leftPath(dataDir), '', { mode: 0o600 })
  } catch {
    // Only advice depends on the mark. The orders keep the node from starting.
  }
}

/**
 * Checks that an invite leads to nothing but the membership that the folder has. The invite is not used up.
 * @throws CodedError `enrol.invite_malformed`; `store.exists` for another mesh; `enrol.expelled`
 */
export async function checkOwnInvite(dataDir: string, text: string, proxy?: string): Promise<void> {
  const now = new SystemClock().wall()
  const invite = parseInvite(text)
  const identity = await loadIdentity(dataDir, now)
  const { scopeId: scope, nodeId: node } = identity
  if (invite.scopeId !== scope) throw new CodedError('store.exists', { path: dataDir, scope, node })
  if (invite.expiresUnixMs > now && (await isExpelled(identity, invite, proxy)))
    throw new CodedError('enrol.expelled')
}

/**
 * Nobody talks to an expelled machine, so it cannot know that. The mesh says it before it checks the secret of an invite, and a
 * request without the secret changes nothing.
 */
async function isExpelled(
  { key, nodeId }: Identity,
  invite: Invite,
  proxy: string | undefined,
): Promise<boolean> {
  const withoutSecret = { ...invite, derivedKey: new Uint8Array(invite.derivedKey.length) }
  const request = createEnrolRequest(withoutSecret, key, { nodeId, addresses: [] })
  const others = new AbortController()
  const ask = (target: Target): Promise<boolean> =>
    postEnrolRequest(target, request, others.signal).then(
      () => false,
      (thrown: unknown) => {
        if (!(thrown instanceof CodedError) || thrown.exitCode !== EXIT_REFUSED) throw thrown
        return thrown.code === 'enrol.expelled'
      },
    )
  // A member starts also while the machine that made the invite is off.
  return Promise.any(invite.urls.flatMap((url) => targetsAt(url, proxy)).map(ask))
    .catch(() => false)
    .finally(() => others.abort())
}
