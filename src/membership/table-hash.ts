/**
 * Detects whether two nodes have the same membership table. One hash covers the whole table, and 64 bucket hashes locate differences.
 *
 * Each row has a 64-bit digest of the values on which nodes must agree: the peer, the incarnation, whether the member is live (alive or
 * suspect), dead or left, and the record version. The version counts only for live members, because nodes drop the other records at
 * different times. Suspicion is not included, because it usually ends before the next comparison. The digests of a bucket are added, so
 * the order of events does not matter and an update costs O(1). Some bits of the peer's hash choose the bucket, so a single difference
 * among 1000 members costs 16 rows, not 1000.
 *
 * Rejected: XOR, under which two equal changes cancel each other, and a tree of hashes, which would have a depth of two at this size.
 */
import type { Member } from './member.ts'
import { mixHashBits } from './peer-hash.ts'
import { SYNC_BUCKET_COUNT } from './stream-messages.ts'

const SALTS = [0x243f6a88, 0x85a308d3] as const

export class TableHash {
  private readonly high = new Uint32Array(SYNC_BUCKET_COUNT)
  private readonly low = new Uint32Array(SYNC_BUCKET_COUNT)

  /** Recomputes the member's contribution to the table hash. Call it after every change to `member`. */
  update(member: Member): void {
    const bucket = bucketOf(member)
    this.add(bucket, -member.digestHigh, -member.digestLow)
    member.digestHigh = digest(member, SALTS[0])
    member.digestLow = digest(member, SALTS[1])
    this.add(bucket, member.digestHigh, member.digestLow)
  }

  remove(member: Member): void {
    this.add(bucketOf(member), -member.digestHigh, -member.digestLow)
    member.digestHigh = 0
    member.digestLow = 0
  }

  /** The hash of the whole table. */
  get text(): string {
    let high = 0
    let low = 0
    for (let bucket = 0; bucket < SYNC_BUCKET_COUNT; bucket += 1) {
      high = (high + (this.high[bucket] ?? 0)) >>> 0
      low = (low + (this.low[bucket] ?? 0)) >>> 0
    }
    return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0')
  }

  /** The upper 32 bits of each bucket's hash. */
  get buckets(): number[] {
    return Array.from(this.high)
  }

  private add(bucket: number, high: number, low: number): void {
    this.high[bucket] = (this.high[bucket] ?? 0) + high
    this.low[bucket] = (this.low[bucket] ?? 0) + low
  }
}

export function bucketOf(member: Member): number {
  return member.hash % SYNC_BUCKET_COUNT
}

/** Hashes one member's row. A member that was never seen hashes to 0, so that table hashes still match when one node has a newer roster. */
function digest(member: Member, salt: number): number {
  const { incarnation } = member
  if (incarnation === 0) return 0
  const statusCode = member.isLive ? 1 : member.status === 'dead' ? 2 : 3
  const words = [
    incarnation / 2 ** 32,
    incarnation % 2 ** 32,
    statusCode,
    member.isLive ? member.recordVersion : 0,
  ]
  return words.reduce((hash, word) => mixHashBits(hash ^ mixHashBits(word + salt)), member.hash ^ salt)
}
