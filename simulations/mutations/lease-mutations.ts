/** Mistakes in leases: time on both sides, tokens, repeated answers. */
import type { Mutation } from './mutation.ts'

export const LEASE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'new-leader-starts-no-spans',
    why: 'A new leader ignores existing leases, so they never expire.',
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: 'for (const lease of live) this.start(lease, now,',
        replace: 'for (const lease of live.slice(live.length)) this.start(lease, now,',
      },
    ],
    scenarios: ['authority'],
  },
  {
    name: 'new-leader-does-not-restart-spans',
    why: "A new leader assumes that half of each lease's span is over, instead of starting the span again.",
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: 'for (const lease of live) this.start(lease, now,',
        replace: 'for (const lease of live) this.start(lease, bootMs(now - lease.ttlMs / 2),',
      },
    ],
    scenarios: ['authority', 'partitions'],
  },
  {
    name: 'expiry-ignores-the-drift-bound',
    why: 'The leader waits for less than the TTL, as the holder does, so a fast clock ends the leases of slow ones.',
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: 'expirySpanMs(ttlMs, this.driftRatio) : ttlMs',
        replace: 'expirySpanMs(ttlMs, -this.driftRatio) : ttlMs',
      },
    ],
    scenarios: ['authority', 'clocks'],
  },
  {
    name: 'renewal-does-not-extend',
    why: 'After a renewal, the leader still counts the span from the grant.',
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: '      span.deadline = deadline\n',
        replace: '      span.deadline = bootMs(Math.min(span.deadline, deadline))\n',
      },
    ],
    scenarios: ['authority'],
  },
  {
    name: 'expiry-ignores-a-renewal',
    why: 'An expiry that was proposed before a renewal and applied after it still ends the lease.',
    edits: [
      {
        file: 'src/authority/lease-commands.ts',
        find: 'if (lease !== undefined && lease.renewals === renewals) endLease(',
        replace: 'if (lease !== undefined && lease.renewals >= renewals) endLease(',
      },
    ],
    scenarios: ['coincidences', 'disks', 'partitions', 'authority'],
  },
  {
    name: 'expired-by-a-stale-leader',
    why: 'A node that leads again uses the spans of its former term, whatever has happened since.',
    edits: [
      {
        file: 'src/authority/lease-expiry.ts',
        find: '    this.spans.clear()\n    this.deadlines = new DeadlineHeap()\n',
        replace: '',
      },
      {
        file: 'src/authority/lease-expiry.ts',
        find: 'for (const lease of live) this.start(lease, now,',
        replace: 'for (const lease of live) if (!this.spans.has(lease.leaseId)) this.start(lease, now,',
      },
      {
        file: 'src/authority/lease-commands.ts',
        find: 'if (command.term !== context.term) return acceptedAnswer()',
        replace: 'if (command.term > context.term) return acceptedAnswer()',
      },
      {
        file: 'src/authority/lease-commands.ts',
        find: 'if (lease !== undefined && lease.renewals === renewals) endLease(',
        replace: 'if (lease !== undefined && lease.renewals >= renewals) endLease(',
      },
    ],
    scenarios: ['partitions', 'authority'],
  },
  {
    name: 'holder-counts-from-the-answer',
    why: 'The holder counts its span from the arrival of the answer instead of from its request.',
    edits: [
      {
        file: 'src/node/authority/authority-client.ts',
        find: 'return { answer: unwrapAnswer(answer), sentAt }',
        replace: 'return { answer: unwrapAnswer(answer), sentAt: this.init.clock.now() }',
      },
    ],
    scenarios: ['coincidences', 'authority', 'partitions'],
  },
  {
    name: 'granted-while-held',
    why: 'A held key is granted to another holder.',
    edits: [
      {
        file: 'src/authority/lease-commands.ts',
        find: '  if (current !== undefined) {\n    return refusedAnswer(',
        replace: '  if (current !== undefined && current.holder === holder) {\n    return refusedAnswer(',
      },
    ],
    scenarios: ['authority'],
  },
  {
    name: 'lease-id-reused',
    why: 'Lease ids come from a counter that can start again, so an old token may equal a new one.',
    edits: [
      {
        file: 'src/authority/lease-commands.ts',
        find: 'leaseId: context.index as number as LeaseId,',
        replace: 'leaseId: (tables.leases.size + 1) as LeaseId,',
      },
    ],
    scenarios: ['authority'],
  },
  {
    name: 'retry-executed-again',
    why: 'Answers are not remembered, so a repeated request is executed again.',
    edits: [
      {
        file: 'src/authority/sessions.ts',
        find: 'if (remembered !== undefined) return remembered.answer',
        replace: 'if (remembered === undefined && sequence < 0) return undefined',
      },
    ],
    scenarios: ['authority', 'partitions'],
  },
  {
    name: 'snapshot-forgets-answers',
    why: 'A snapshot contains the leases but not the answers, so a node that installed it executes a repeated request again.',
    edits: [
      {
        file: 'src/authority/snapshot.ts',
        find: 'return encode([SNAPSHOT_VERSION, tables.records()])',
        replace:
          "return encode([SNAPSHOT_VERSION, tables.records().filter(([key]) => !key.startsWith('answers/'))])",
      },
    ],
    scenarios: ['failovers', 'partitions', 'authority'],
  },
  {
    name: 'log-cut-before-its-effects',
    why: 'The log is compacted up to an entry whose effects are only in memory, so a crash loses them.',
    edits: [{ file: 'src/node/mesh/mesh-node.ts', find: 'await this.authority.save()\n', replace: '\n' }],
    scenarios: ['disks', 'authority'],
  },
  {
    name: 'answer-of-another-entry',
    why: "A deposed leader answers with the result of another leader's entry at the same index.",
    edits: [
      {
        file: 'src/node/authority/authority-driver.ts',
        find: 'if (pending?.term === entry.term) pending.resolve(answer)',
        replace: 'if (pending !== undefined && pending.term <= entry.term) pending.resolve(answer)',
      },
      {
        file: 'src/node/authority/authority-driver.ts',
        find: "    if (role !== 'leader') this.dropPending()\n",
        replace: '',
      },
    ],
    scenarios: ['partitions', 'authority'],
  },
]
