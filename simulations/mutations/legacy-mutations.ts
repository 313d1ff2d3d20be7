/** Mistakes in what legacy clients get: leases beside those of nodes, messages, reads at any node. */
import type { Mutation } from './mutation.ts'

export const LEGACY_MUTATIONS: readonly Mutation[] = [
  {
    name: 'client-lease-counted-short',
    why: 'The leader expires the lease of a legacy client before the time that it told the client.',
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: 'expirySpanMs(ttlMs, this.driftRatio) : ttlMs',
        replace: 'expirySpanMs(ttlMs, this.driftRatio) : ttlMs / 2',
      },
    ],
    scenarios: ['legacy'],
  },
  {
    name: 'client-lease-beside-that-of-a-node',
    why: 'Leases of legacy clients exclude each other, but not those of nodes.',
    edits: [
      {
        file: 'src/authority/exec-lease-commands.ts',
        find: 'if (current !== undefined) return taken(current, proposal.atUnixMs)',
        replace: 'if (current?.client !== undefined) return taken(current, proposal.atUnixMs)',
      },
    ],
    scenarios: ['legacy'],
  },
  {
    name: 'read-without-asking',
    why: 'A node answers legacy clients from its own state without asking the leader whether that is new enough.',
    edits: [
      {
        file: 'src/features/legacy/node/legacy-authority.ts',
        find: 'await this.applied(await this.init.node.client.readIndex(TIMEOUT_MS))',
        replace: 'await this.applied(0)',
      },
    ],
    scenarios: ['legacy'],
  },
  {
    name: 'mail-key-forgotten',
    why: 'A message that is repeated with the same key is stored twice.',
    edits: [
      {
        file: 'src/authority/mail-commands.ts',
        find: 'if (known !== undefined) return acceptedAnswer(known)',
        replace: 'if (known === 0) return acceptedAnswer(known)',
      },
    ],
    scenarios: ['legacy'],
  },
]
