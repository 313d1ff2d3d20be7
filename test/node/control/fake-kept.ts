import { nodeId, taskId } from '../../../src/base/index.ts'
import type { StoredFilesView } from '../../../src/features/files/spec.ts'

export const KEPT: StoredFilesView = {
  node: nodeId('attic'),
  copies: [
    { name: 'thesis', of: nodeId('desk'), files: 214, bytes: 3_100_000, unusedMs: 7_200_000, isTaken: false },
    { name: 'sim', of: undefined, files: 2, bytes: 900, unusedMs: 0, isTaken: true },
  ],
  results: [
    { taskId: taskId('81'), files: 4, bytes: 1_900_000_000, ageMs: 3 * 86_400_000, leftMs: 4 * 86_400_000 },
  ],
  roomBytes: 6_000_000_000,
}
