/** The ports of the node itself, to which no forward may lead. */
import { expect, it } from 'vitest'
import { parseAddressPorts } from '../../../src/features/forward/node/index.ts'

it.each([
  '/ip4/127.0.0.1/tcp/80',
  '/ip6/fd00:22::8888/tcp/80',
  'http://[fd00:22::8888]:80',
  'http://localhost:80/v1',
])('finds only port 80 in %s', (address) => {
  expect(parseAddressPorts(address)).toEqual([80])
})
