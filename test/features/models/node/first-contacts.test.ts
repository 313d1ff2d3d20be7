import { expect, it } from 'vitest'
import { waitForFirstContacts } from '../../../../src/features/models/node/first-contacts.ts'
import { PEER_CONNECT_GRACE_MS } from '../../../../src/node/index.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'

it.each([
  { what: 'connects', afterwards: { status: 'alive', connected: true }, endsEarly: true },
  { what: 'has left', afterwards: { status: 'left' }, endsEarly: true },
  { what: 'is known only from others', afterwards: { status: 'alive' }, endsEarly: false },
  { what: 'is switched off', afterwards: {}, endsEarly: false },
])('2 nodes: after a start, the other one $what', async ({ afterwards, endsEarly }) => {
  const time = new VirtualTime()
  const other = { status: 'unseen', connected: false }
  let isOver = false
  void waitForFirstContacts(
    { scheduler: time, nodes: () => [{ self: true }, other] } as never,
    time.now(),
  ).then(() => {
    isOver = true
  })
  await time.run(500)
  expect(isOver).toBe(false)
  Object.assign(other, afterwards)
  await time.run(100)
  expect(isOver).toBe(endsEarly)
  await time.run(PEER_CONNECT_GRACE_MS)
  expect(isOver).toBe(true)
})
