import { expect, it } from 'vitest'
import { encode, logIndex, term } from '../../src/base/index.ts'
import { RaftLog } from '../../src/raft/log.ts'
import type { LogBase } from '../../src/raft/log-base.ts'

it('an entry keeps only its own bytes alive, at the leader and at a follower', () => {
  const start = logIndex(0)
  const log = new RaftLog({ index: start, term: term(0) } as LogBase, [], start, start)
  const data = encode([1, 'renew'])
  log.append(term(1), 'command', data)
  log.replaceFrom([{ index: logIndex(2), term: term(1), kind: 'command', data }])
  for (const index of [1, 2]) expect(new Uint8Array(log.entryAt(index).data.buffer)).toEqual(data)
})
