import { expect, test } from 'vitest'
import { readZfsReclaimableBytes } from '../../src/os/linux/zfs.ts'

/** The layout is that of `/proc/spl/kstat/zfs/arcstats` in rfjakob/earlyoom, pull request 191. */
const arcstats = (size: number) => `12 1 0x01 98 26656 1920163911 654183491814
name                            type data
c                               4    9000
c_min                           4    1000
size                            4    ${size}
compressed_size                 4    77
`

test.each([
  ['a full cache', arcstats(8000), 7000],
  ['a cache below its minimum', arcstats(400), 0],
  ['no ZFS', '', 0],
])('%s', (_, text, bytes) => {
  expect(readZfsReclaimableBytes(text)).toBe(bytes)
})
