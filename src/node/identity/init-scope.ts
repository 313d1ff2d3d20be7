import { hostname } from 'node:os'
import { CodedError, type NodeId, nodeId } from '../../base/index.ts'
import { parseValueOrThrow, Refused, wordKind } from '../../base/values/index.ts'
import { issueCredential, verifyCredential } from './credential.ts'
import { type Identity, refuseIfEnrolled, writeIdentityFile } from './identity-file.ts'
import { loadOrCreateKey, nodeKeyPath } from './key-file.ts'
import { ensurePrivateFolder } from './private-file.ts'
import { scopeIdOfRootKey } from './scope.ts'
import { peerIdOfPublicKey, SigningKey } from './signing-key.ts'

/** Creates the node's stores before the identity file is written. May overwrite an interrupted attempt, since the folder belongs to no mesh yet. */
export type CreateStores = (identity: Identity) => Promise<void>

/**
 * Founds a scope with this machine as its first member. After a crash `init` can be run again in the same folder: it
 * uses the key that is there, and only the last step, the identity file, makes the folder belong to the scope.
 *
 * @throws CodedError `store.exists`, `store.not_private`, `store.corrupt`, `store.write_failed`, `input.invalid`
 */
export async function initScope(options: {
  readonly dataDir: string
  /** The node's name. Defaults to a name derived from the host name. */
  readonly nodeId?: string | undefined
  readonly nowUnixMs: number
  readonly createStores: CreateStores
}): Promise<Identity> {
  const { dataDir, nowUnixMs } = options
  const name = chooseNodeId(options.nodeId)
  await ensurePrivateFolder(dataDir)
  await refuseIfEnrolled(dataDir, nowUnixMs)

  const key = await loadOrCreateKey(nodeKeyPath(dataDir))
  // The root key names the mesh and signs the founder's credential. It is not stored, because admins admit with their own keys.
  const rootKey = SigningKey.generate()
  const rootPublicKey = rootKey.publicKey
  const scopeId = scopeIdOfRootKey(rootPublicKey)
  const peerId = peerIdOfPublicKey(key.publicKey)
  const signedCredential = issueCredential(rootKey, { peerId, nodeId: name, roles: ['mesh'], nowUnixMs })
  const credential = verifyCredential(rootPublicKey, scopeId, signedCredential, nowUnixMs)
  const roster = [{ ...signedCredential, addresses: [] }]
  const identity = {
    scopeId,
    rootPublicKey,
    nodeId: name,
    peerId,
    key,
    credential,
    signedCredential,
    roster,
  }
  await options.createStores(identity)
  await writeIdentityFile(dataDir, identity, nowUnixMs)
  return identity
}

/** @throws CodedError `input.invalid` for a name that cannot be a node id. */
export function chooseNodeId(wanted: string | undefined): NodeId {
  return wanted === undefined ? nodeIdOfHost(hostname()) : parseValueOrThrow(NEW_NODE_ID, 'node id', wanted)
}

const NEW_NODE_ID = wordKind('1 to 63 lower-case letters, digits and inner hyphens', (text) => {
  const possible = nodeIdOfHost(text)
  return possible === text.toLowerCase() ? possible : new Refused(`did you mean ${possible}?`)
})

/** Makes a node id of the first label of a host name: `Anna's-MacBook.local` → `anna-s-macbook`, `Büro` → `buro`. */
export function nodeIdOfHost(host: string): NodeId {
  const label = host.split('.')[0] ?? ''
  const name = label
    .normalize('NFD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replace(/^-+|-+$/g, '')
  try {
    return nodeId(name)
  } catch (cause) {
    if (cause instanceof CodedError) return nodeId('node')
    throw cause
  }
}
