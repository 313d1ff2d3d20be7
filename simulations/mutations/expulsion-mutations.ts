/** Mistakes in expulsions: who counts, and what ends with them. */
import type { Mutation } from './mutation.ts'

const scenarios = ['expulsions']

export const EXPULSION_MUTATIONS: readonly Mutation[] = [
  {
    name: 'expelled-issuers-count',
    why: 'An expulsion counts even if the machine that gave it was expelled itself.',
    edits: [
      {
        file: 'src/membership/expulsions.ts',
        find: 'issuers.some((issuer) => !out.has(issuer) && !open.has(issuer))',
        replace: 'issuers.some((issuer) => !open.has(issuer))',
      },
    ],
    scenarios,
  },
  {
    name: 'own-expulsions-count-like-others',
    why: 'A machine that others have expelled does not believe in the expulsions that were typed on it.',
    edits: [
      {
        file: 'src/membership/order-table.ts',
        find: 'resolveExpelledPeers(this.expulsions(), this.self)',
        replace: 'resolveExpelledPeers(this.expulsions())',
      },
    ],
    scenarios,
  },
  {
    name: 'told-by-the-expelled',
    why: 'Machines that only an expelled machine has told of stay in the roster.',
    edits: [
      {
        file: 'src/node/members/member-registry.ts',
        find: 'if (isBelieved && facts',
        replace: 'if (this.isKnown(reporter) && facts',
      },
    ],
    scenarios,
  },
  {
    name: 'orders-of-the-expelled-stay',
    why: 'Orders that a machine gave before it was expelled stay in force.',
    edits: [
      {
        file: 'src/membership/order-table.ts',
        find: "if (says.field !== 'expel' && !this.mayOrder(says.issuer)) this.held.delete(key)",
        replace: "if (says.field !== 'expel' && !this.isKnown(says.issuer)) this.held.delete(key)",
      },
    ],
    scenarios,
  },
  {
    name: 'expelled-stays-connected',
    why: 'A node keeps its connection to a machine that was expelled.',
    edits: [
      { file: 'src/node/mesh/expulsion-effects.ts', find: '    else transport.hangUp(peer)\n', replace: '' },
    ],
    scenarios,
  },
  {
    name: 'expulsions-forgotten-at-a-restart',
    why: 'A node that starts again lets expelled machines in until it hears of their expulsion once more.',
    edits: [
      {
        file: 'src/node/members/create-orders.ts',
        find: 'saved: loadOrders(stores.meta, logger),',
        replace: 'saved: loadOrders(stores.meta, logger).slice(0, 0),',
      },
    ],
    scenarios,
  },
  {
    name: 'work-for-the-expelled-goes-on',
    why: 'The tasks of an expelled machine run on until they end by themselves.',
    edits: [
      {
        file: 'src/node/mesh/expulsion-effects.ts',
        find: '    worker.submitterExpelled(peer)\n',
        replace: '',
      },
    ],
    scenarios,
  },
  {
    name: 'leases-of-the-expelled-stay',
    why: 'The leader does not revoke the leases of an expelled machine.',
    edits: [
      {
        file: 'src/node/joining/expulsion-duties.ts',
        find: 'revocation === undefined && isOut(holder)',
        replace: 'revocation !== undefined && isOut(holder)',
      },
    ],
    scenarios,
  },
  {
    name: 'open-invites-survive',
    why: 'Invites that were open when a machine was expelled can still be used.',
    edits: [
      {
        file: 'src/node/joining/expulsion-duties.ts',
        find: '      this.ended.add(inviteId)\n',
        replace: '',
      },
    ],
    scenarios,
  },
  {
    name: 'expulsions-outlive-their-issuer',
    why: 'The expulsions of a machine count even after the roster has dropped it.',
    edits: [
      {
        file: 'src/membership/order-table.ts',
        find: "says.field === 'expel' && this.isKnown(says.issuer) ?",
        replace: "says.field === 'expel' ?",
      },
    ],
    scenarios,
  },
  {
    name: 'ended-invites-forgotten',
    why: 'A node that starts again accepts invites that ended with an expulsion, and the leader does not refuse them.',
    edits: [
      {
        file: 'src/node/joining/expulsion-duties.ts',
        find: "loadSavedItems(init.meta, KEY, schema, 'ended invite', init.logger)",
        replace: "loadSavedItems(init.meta, KEY, schema, 'ended invite', init.logger).slice(0, 0)",
      },
      {
        file: 'src/node/joining/expulsion-duties.ts',
        find: "if (command.type !== 'roster.admit' || !this.hasEnded(command.inviteId)) return",
        replace: "if (command.type !== 'roster.admit' || this.hasEnded(command.inviteId)) return",
      },
    ],
    scenarios,
  },
  {
    name: 'no-wait-after-a-takeover',
    why: 'The new leader grants keys at once that the old leader may have granted a moment before.',
    edits: [
      {
        file: 'src/node/authority/takeovers.ts',
        find: 'const wait = waitMs === 0 ?',
        replace: 'const wait = waitMs >= 0 ?',
      },
    ],
    scenarios,
  },
  {
    name: 'earlier-takeover-wins',
    why: 'A node whose log was taken over goes on to campaign, and wins in a term of the later takeover.',
    edits: [
      {
        file: 'src/raft/outdated-log.ts',
        find: 'return term - lastIndex > GAP',
        replace: 'return term - lastIndex > GAP * 2 ** 34',
      },
      // A sole voter also learns of the takeover when it meets the others.
      {
        file: 'src/node/authority/introductions.ts',
        find: 'isSoleVoter(configuration, self) && othersVoteAt > configurationIndex',
        replace: 'isSoleVoter(configuration, self) && othersVoteAt < 0',
      },
    ],
    scenarios,
  },
  {
    name: 'tokens-start-again',
    why: 'Each takeover begins with the same index, so that tokens repeat.',
    edits: [
      {
        file: 'src/raft/outdated-log.ts',
        find: 'Math.max(now * INDEXES_PER_MS, 2 * GAP + Math.max(term, lastIndex))',
        replace: 'now > 0 && term + lastIndex > 0 ? 2 * GAP : INDEXES_PER_MS',
      },
    ],
    scenarios,
  },
]
