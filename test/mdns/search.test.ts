/** Both sides on the loopback interface of this machine. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { answerMdnsQueries, browseMdnsService, type MdnsEndpoint } from '../../src/mdns/index.ts'
import { LogCapture } from '../http/support/fixtures.ts'

const LOOPBACK = '127.0.0.1'
const logger = new LogCapture()

test('a service is found while it answers, and no other service is', async () => {
  const [type, other] = [`_${randomUUID()}._tcp`, `_${randomUUID()}._tcp`]
  const offer = { name: 'x', places: [{ address: LOOPBACK, port: 4242 }] }
  const stop = await answerMdnsQueries({ type, ...offer }, logger)
  onTestFinished(await answerMdnsQueries({ type: other, ...offer, name: 'y' }, logger))
  const found: MdnsEndpoint[] = []
  const stopSearch = await browseMdnsService(type, [LOOPBACK], (place) => found.push(place), logger)
  await expect.poll(() => found).toContainEqual({ address: LOOPBACK, port: 4242 })
  stopSearch()
  stop()
  const late: MdnsEndpoint[] = []
  onTestFinished(await browseMdnsService(type, [LOOPBACK], (place) => late.push(place), logger))
  // This answer shows that the search was heard.
  const heard: MdnsEndpoint[] = []
  onTestFinished(await browseMdnsService(other, [LOOPBACK], (place) => heard.push(place), logger))
  await expect.poll(() => heard.length).toBeGreaterThan(1)
  expect(late).toEqual([])
})

test('an address that this machine does not have is reported, and the others work', async () => {
  const type = `_${randomUUID()}._tcp`
  const places = [
    { address: '203.0.113.1', port: 1 },
    { address: LOOPBACK, port: 2 },
  ]
  onTestFinished(await answerMdnsQueries({ type, name: 'x', places }, logger))
  const found: MdnsEndpoint[] = []
  onTestFinished(await browseMdnsService(type, [LOOPBACK], (place) => found.push(place), logger))
  await expect.poll(() => found).toContainEqual({ address: LOOPBACK, port: 2 })
  expect(logger.lines.join()).toContain('multicast DNS does not work')
})
