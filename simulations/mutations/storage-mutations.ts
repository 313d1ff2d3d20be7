/** Mistakes below consensus: data that is wrongly considered written, or wrongly trusted when it is read. */
import type { Mutation } from './mutation.ts'

export const STORAGE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'write-not-waited-for',
    why: 'A batch is reported as written when it was handed to the disk, which may still lose it.',
    edits: [
      {
        file: 'src/store/batch-writer.ts',
        find: 'await this.engine.write(operations)',
        replace: 'void this.engine.write(operations).catch(() => undefined)',
      },
    ],
    scenarios: ['authority', 'disks'],
  },
  {
    name: 'failed-write-ignored',
    why: 'A write failed, and the node continues as if it had succeeded (the effect of retrying a failed fsync).',
    edits: [
      {
        file: 'src/store/batch-writer.ts',
        find: '      this.fail(group, thrown)\n      return\n',
        replace: '      if (this.closed) return this.fail(group, thrown)\n',
      },
    ],
    scenarios: ['disks', 'authority'],
  },
  {
    name: 'torn-write-accepted',
    why: 'A batch that a crash has cut off is accepted as complete.',
    edits: [
      {
        file: 'src/store/log-reading.ts',
        find: 'if (expected !== undefined && first > expected.count)',
        replace: 'if (expected !== undefined && first < 0)',
      },
      {
        file: 'src/store/log-reading.ts',
        find: 'else if (last > count) onDamage(beyond(path, last))\n    else if (link !== undefined && link !== digest)',
        replace: 'else if (last < 0)',
      },
      {
        file: 'src/store/section-reader.ts',
        find: '  if (expected === undefined) return\n  if (count !== expected.count)',
        replace: '  if (expected === undefined || damaged === 0) return\n  if (count !== expected.count)',
      },
    ],
    scenarios: ['coincidences', 'disks', 'authority'],
  },
  {
    name: 'lost-batches-accepted',
    why: 'A disk that has lost its newest batches is accepted, so the node forgets what it acknowledged.',
    edits: [
      {
        file: 'src/store/store-head.ts',
        find: 'if (mark > ledger.batch)',
        replace: 'if (mark < 0)',
      },
    ],
    scenarios: ['disks', 'authority'],
  },
]
