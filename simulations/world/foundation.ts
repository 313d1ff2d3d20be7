/** The initial content of the disks, as `populi init` and `populi join` would have written it. */
import { createHash } from 'node:crypto'
import { encodeProposal, type RosterEntry } from '../../src/authority/index.ts'
import { logIndex, type NodeId, type PeerId, present, term, unixMs } from '../../src/base/index.ts'
import { type Identity, SigningKey } from '../../src/node/identity/index.ts'
import { bootstrapLog, type LogWrite } from '../../src/raft/index.ts'

const SEED_BYTES = 32

/**
 * Every machine has the root key from the start, because the result of encrypting it for another machine is random and
 * would differ in each run.
 */
const ROOT_KEY = SigningKey.fromSeed(new Uint8Array(SEED_BYTES).fill(7))

const PEER_ID_HEAD = '12D3KooW'
const NAME_CHARS = 44

export const peerOf = (name: string): PeerId => `${PEER_ID_HEAD}${name.padEnd(NAME_CHARS, 'x')}` as PeerId

/** Replaces the peer ids in a text by the names of their machines. */
export const withNames = (text: string): string =>
  text.replaceAll(new RegExp(`${PEER_ID_HEAD}(\\w{${NAME_CHARS}})`, 'g'), (_, padded: string) =>
    padded.replace(/x+$/, ''),
  )

export function rosterEntryOf(name: string): RosterEntry {
  return {
    peer: peerOf(name),
    nodeId: name as NodeId,
    statement: new Uint8Array(1),
    signature: new Uint8Array(1),
    addresses: [],
  }
}

/** Signatures of orders. They prove nothing, but differ, because an order is identified by its signature. */
export const ORDER_KEYS = {
  sign: (statement: Uint8Array): Uint8Array =>
    Uint8Array.from(createHash('sha512').update(statement).digest()),
  verify: () => true,
}

/** The part of an identity that `MeshNode` reads. No machine of a simulation signs anything. */
export function identityOf(name: string): Identity {
  return {
    peerId: peerOf(name),
    nodeId: name,
    scopeId: 'simulated',
    rootPublicKey: ROOT_KEY.publicKey,
  } as unknown as Identity
}

/** The log of the founder: it is the only voter, and all machines are in the roster. */
export function founderLog(names: readonly string[]): LogWrite {
  const founder = rosterEntryOf(present(names[0], 'a founder'))
  const first = bootstrapLog(founder.peer)
  const commands = names.flatMap((name, at): Parameters<typeof encodeProposal>[0]['command'][] => {
    const entry = rosterEntryOf(name)
    return at === 0
      ? [{ type: 'roster.found', entry }]
      : [inviteFor(name), { type: 'roster.admit', inviteId: name, entry }]
  })
  const entries = commands.map((command, at) => ({
    index: logIndex(at + 2),
    term: term(1),
    kind: 'command' as const,
    data: encodeProposal({ requester: founder.peer, atUnixMs: unixMs(1), command }),
  }))
  return {
    hardState: { term: term(1), vote: undefined, commitIndex: logIndex(entries.length + 1) },
    entries: [...first.entries, ...entries],
  }
}

/** An invite that is named like its machine, and does not expire during a simulation. */
export function inviteFor(name: string) {
  return {
    type: 'invite.create',
    inviteId: name,
    derivedKey: new Uint8Array(1),
    expiresUnixMs: unixMs(Number.MAX_SAFE_INTEGER),
  } as const
}
