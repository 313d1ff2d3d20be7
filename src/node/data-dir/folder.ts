/**
 * Creates a data directory: `init` for a new mesh, `join` for an existing one. Both write the stores first and the identity file last,
 * because that file marks the folder as part of a mesh. After a crash in between, the command can simply be run again.
 */

import { join, resolve } from 'node:path'
import { encodeProposal, type RosterEntry } from '../../authority/index.ts'
import { CodedError, isErrorWithCode, logIndex, SystemClock, term, type UnixMs } from '../../base/index.ts'
import { Refused, type Setting, type SettingsContributor } from '../../base/values/index.ts'
import { bootstrapLog } from '../../raft/index.ts'
import { type NodeStores, openStores, removeStores } from '../../store/index.ts'
import {
  allSettings,
  type ConfigFlags,
  checkInitialSettings,
  loadConfig,
  readConfigFile,
  SETTINGS,
} from '../config/index.ts'
import { loadOfflineConfig } from '../config/load-config.ts'
import {
  type Credential,
  createSystemBackOff,
  describeMembership,
  type Identity,
  initScope,
  joinScope,
  type OwnMembership,
  parseInvite,
  type RosterPeer,
  type SignedCredential,
  verifyCredentialSignature,
} from '../identity/index.ts'
import { saveRoster } from '../members/roster-store.ts'
import { checkDataDirAccess } from './folder-access.ts'

export type MadeFolder = OwnMembership

/** The number of entries in a new mesh's Raft log: the initial configuration and the founder's roster entry. */
const FOUNDATION_ENTRIES = 2

export const storePath = (dataDir: string): string => join(dataDir, 'db')

export const eventsPath = (dataDir: string): string => join(dataDir, 'events')

/**
 * Creates a new mesh with this machine as its first node and only voter.
 * @throws CodedError `store.exists`, `store.write_failed`, `store.corrupt`, `input.invalid`.
 */
export async function initNode(
  options: {
    dataDir: string
    nodeId?: string | undefined
    /** Settings to save in `populi.toml`. */
    settings?: ConfigFlags
  },
  features: readonly SettingsContributor[],
): Promise<MadeFolder> {
  const dataDir = resolve(options.dataDir)
  checkDataDirAccess(dataDir, { command: 'init', isMaking: true })
  const saveSettings = checkInitialSettings(dataDir, options.settings, features)
  const clock = new SystemClock()
  const identity = await initScope({
    dataDir,
    nodeId: options.nodeId,
    nowUnixMs: clock.wall(),
    createStores: (made) =>
      withFreshStores(dataDir, made, (stores) => writeFoundation(stores, made, clock.wall())),
  })
  saveSettings()
  return describeMembership(identity, dataDir)
}

/**
 * Enrols this machine with an invite.
 * @throws CodedError `enrol.*`, `store.exists`, `store.write_failed`, `config.*`.
 */
export async function joinNode(
  options: {
    dataDir: string
    invite: string
    nodeId?: string | undefined
    /** Settings to save in `populi.toml`. */
    settings?: ConfigFlags
    /** Called once, with the mesh's error, if the mesh is not ready and the join is being retried. */
    onWait?: (reason: CodedError) => void
  },
  features: readonly SettingsContributor[],
): Promise<MadeFolder> {
  const dataDir = resolve(options.dataDir)
  checkDataDirAccess(dataDir, { command: 'join -', isMaking: true })
  const flags = withTraits(dataDir, options.invite, options.settings, features)
  let saveSettings = checkInitialSettings(dataDir, flags, features)
  const { proxy } = loadConfig({ dataDir, env: process.env, flags: flags ?? {}, features })
  const clock = new SystemClock()
  const identity = await joinScope({
    dataDir,
    inviteText: options.invite,
    nodeId: options.nodeId,
    addresses: loadOfflineConfig(dataDir, features).announce,
    clock,
    backOff: createSystemBackOff(options.onWait),
    proxy,
    // Save the proxy, because a service or a later shell may lack the environment variable that named it.
    onProxied: () => {
      saveSettings = checkInitialSettings(dataDir, { ...flags, proxy }, features)
    },
    createStores: (made) => withFreshStores(dataDir, made, () => Promise.resolve()),
  })
  saveSettings()
  return describeMembership(identity, dataDir)
}

/**
 * Saves settings to `populi.toml` of an initialised machine. Interfaces and addresses are added to those in the file. An existing
 * `remote.lend = false` is kept, because the command line may predate `populi lend off`.
 * @returns the keys whose given values are in the file.
 * @throws CodedError `config.*`; as `checkDataDirAccess`
 */
export function saveSettingsFromFlags(
  dataDir: string,
  { lend, peerOn, memberAddresses, ...others }: ConfigFlags,
  features: readonly SettingsContributor[],
): readonly string[] {
  checkDataDirAccess(dataDir, { command: 'up' })
  const inFile = (setting: Setting<unknown>): unknown => {
    const value = readConfigFile(dataDir, features).values.get(setting.key)
    return value === undefined ? undefined : setting.kind.read(value)
  }
  // Merges the given list with the one in the file. An invalid list is returned unchanged, so that the validation below reports it.
  const added = (setting: Setting<unknown>, given: unknown): unknown => {
    const all = [inFile(setting) ?? [], setting.kind.read(given)].flat()
    return all.some((one) => one instanceof Refused) ? given : [...new Set(all)]
  }
  const flags: ConfigFlags = {
    ...others,
    ...(lend !== undefined && inFile(SETTINGS.lend) !== false && { lend }),
    ...(peerOn !== undefined && { peerOn: added(SETTINGS.peerOn, peerOn) }),
    ...(memberAddresses !== undefined && {
      memberAddresses: added(SETTINGS.memberAddresses, memberAddresses),
    }),
  }
  if (Object.keys(flags).length > 0) checkInitialSettings(dataDir, flags, features)()
  return Object.entries(allSettings(features)).flatMap(([name, { key }]) => (name in flags ? key : []))
}

/** Adds the labels and fleet role from the invite, unless the new machine sets its own. */
function withTraits(
  dataDir: string,
  invite: string,
  flags: ConfigFlags | undefined,
  features: readonly SettingsContributor[],
): ConfigFlags | undefined {
  const { traits } = parseInvite(invite)
  if (traits === undefined) return flags
  const { labels, fleetRole } = traits
  const own = loadConfig({ dataDir, env: process.env, flags: flags ?? {}, features })
  return {
    ...(own.labels.length === 0 && labels.length > 0 && { labels }),
    ...(own.fleetRole === undefined && fleetRole !== undefined && { fleetRole }),
    ...flags,
  }
}

/** Verifies the signature of a credential of this mesh, but not its expiry. @throws CodedError `credential.invalid` */
export const readMeshCredential = (
  { rootPublicKey, scopeId }: Identity,
  signed: SignedCredential,
): Credential => verifyCredentialSignature(rootPublicKey, scopeId, signed)

/** The roster entry as the authority stores it. @throws CodedError `credential.invalid` */
function rosterEntryOf(identity: Identity, peer: RosterPeer): RosterEntry {
  const { peerId, nodeId } = readMeshCredential(identity, peer)
  const { statement, signature, addresses } = peer
  return { peer: peerId, nodeId, statement, signature, addresses: [...addresses] }
}

async function withFreshStores(
  dataDir: string,
  identity: Identity,
  work: (stores: NodeStores) => Promise<void>,
): Promise<void> {
  const path = storePath(dataDir)
  await refuseUsedStores(path)
  await removeStores(path)
  const stores = await openStores(path, { create: true })
  try {
    await saveRoster(
      stores.meta,
      identity.roster.map((peer) => rosterEntryOf(identity, peer)),
    )
    await work(stores)
  } finally {
    await stores.close()
  }
}

/**
 * Refuses to overwrite stores that were really used. Stores without an identity file are usually left by an interrupted `init` or `join`,
 * but a log longer than `FOUNDATION_ENTRIES` belongs to a voter that lost its identity file.
 * @throws CodedError `store.corrupt`
 */
async function refuseUsedStores(path: string): Promise<void> {
  let entries: number
  try {
    const stores = await openStores(path, { create: false })
    try {
      const log = await stores.log.load()
      entries = log.base.index + log.entries.length
    } finally {
      await stores.close()
    }
  } catch (thrown) {
    if (isErrorWithCode(thrown, 'store.absent', 'store.corrupt')) return
    throw thrown
  }
  if (entries <= FOUNDATION_ENTRIES) return
  throw new CodedError('store.corrupt', {
    path,
    what: 'the identity file is missing, although the node took part in a mesh',
  })
}

/** Writes a new mesh's first Raft entries: the initial configuration and the founder's roster entry. */
async function writeFoundation(stores: NodeStores, identity: Identity, atUnixMs: UnixMs): Promise<void> {
  const { peerId, nodeId, signedCredential } = identity
  const first = bootstrapLog(peerId)
  const entry: RosterEntry = { peer: peerId, nodeId, ...signedCredential, addresses: [] }
  const data = encodeProposal({ requester: peerId, atUnixMs, command: { type: 'roster.found', entry } })
  await stores.log.append({
    hardState: { term: term(1), vote: undefined, commitIndex: logIndex(2) },
    entries: [...first.entries, { index: logIndex(2), term: term(1), kind: 'command', data }],
  })
}
