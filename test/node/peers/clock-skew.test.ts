import { expect, test } from 'vitest'
import { ClockSkewTracker } from '../../../src/node/peers/wall-clocks.ts'
import { A } from '../support/rpc-pair.ts'
import { VirtualTime } from '../support/virtual-time.ts'

test.each([
  [0, 0],
  [60_000, 64_000],
])(
  '2 machines, %d ms apart: a request that takes 8 s on its way out gives a skew of %d ms',
  async (skewMs, seenMs) => {
    const time = new VirtualTime()
    const request = () =>
      new Promise((answer) => time.after(8000, () => answer({ wallMs: time.wall() + skewMs })))
    const clocks = new ClockSkewTracker({
      rpc: { request } as never,
      transport: { onPeer: () => undefined, connectedPeers: () => [A] } as never,
      clock: time,
      scheduler: time,
      onSample: () => undefined,
    })

    clocks.start()
    await time.run(100_000)

    expect(clocks.aheadMs(A)).toBe(seenMs)
  },
)
