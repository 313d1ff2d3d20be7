import { isIPv4 } from 'node:net'
import type { Clock } from '../base/index.ts'

interface Bucket {
  tokens: number
  filledAtMs: number
}

export interface Rate {
  readonly perSecond: number
  /** The bucket size: how many requests a client may send at once after being idle. */
  readonly burst: number
}

/** A token-bucket rate limiter per address. Beyond `addressesMax` it evicts the least recently used bucket, which has most likely refilled. */
export class RateLimit {
  private readonly clock: Clock
  private readonly rate: Rate
  private readonly addressesMax: number
  private readonly buckets = new Map<string, Bucket>()

  constructor(clock: Clock, rate: Rate, addressesMax: number) {
    this.clock = clock
    this.rate = rate
    this.addressesMax = addressesMax
  }

  /** Counts one request. @returns 0 if it is allowed, otherwise the seconds to wait before retrying. */
  take(address: string): number {
    const { perSecond, burst } = this.rate
    const now = this.clock.now()
    const bucket = this.buckets.get(address) ?? { tokens: burst, filledAtMs: now }
    bucket.tokens = Math.min(burst, bucket.tokens + ((now - bucket.filledAtMs) / 1000) * perSecond)
    bucket.filledAtMs = now
    this.buckets.delete(address)
    const [oldest] = this.buckets.keys()
    if (this.buckets.size >= this.addressesMax && oldest !== undefined) this.buckets.delete(oldest)
    this.buckets.set(address, bucket)
    if (bucket.tokens < 1) return Math.ceil((1 - bucket.tokens) / perSecond)
    bucket.tokens -= 1
    return 0
  }
}

/** Identifies a client by its IPv4 address or its IPv6 /64 network, because one machine usually has the whole /64. */
export function rateLimitKeyOf(address: string): string {
  const plain = address.replace(/^::ffff:(?=[\d.]+$)/i, '')
  if (isIPv4(plain)) return plain
  const [head = '', tail] = plain.replace(/%.*$/, '').split('::')
  const before = head.split(':').filter((group) => group !== '')
  const after = (tail ?? '').split(':').filter((group) => group !== '')
  const zeros = tail === undefined ? 0 : 8 - before.length - after.length
  return [...before, ...Array<string>(Math.max(0, zeros)).fill('0'), ...after].slice(0, 4).join(':')
}
