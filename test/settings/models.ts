import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { answerer, chat } from '../e2e/support/models.ts'
import { PlayedServer } from '../features/models/http/played-server.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { addNode, type Settings, startDesk } from './support.ts'

async function startProxy(configure: (address: string) => Settings) {
  const server = await PlayedServer.start('small')
  onTestFinished(() => server.close())
  const desk = await startDesk({
    'models.enabled': true,
    'models.listen': 0,
    'models.servers': server.address,
    ...configure(server.address),
  })
  const [url = ''] = (await desk.client.models({})).urls
  await expect.poll(() => answerer(chat(url, 'small'))).toBe('desk')
  return { server, desk, url }
}

test('`models.enabled` serves `models.servers` at `models.listen`, with `models.aliases`, `models.keyFiles` and `models.origins`', async () => {
  const keyFile = join(await temporaryFolder(), 'key')
  await writeFile(keyFile, 'sesame', { mode: 0o600 })
  const { server, url } = await startProxy((address) => ({
    'models.listen': '127.0.0.27:0',
    'models.aliases': 'chat=small',
    'models.keyFiles': `${address.split(':')[1]}=${keyFile}`,
    'models.origins': 'app://notes',
  }))
  expect(url).toContain('127.0.0.27')
  await expect.poll(() => answerer(chat(url, 'chat'))).toBe('desk')
  expect(server.asked.at(-1)?.headers.authorization).toBe('Bearer sesame')
  const askFrom = async (origin: string) => (await fetch(`${url}/v1/models`, { headers: { origin } })).status
  expect([await askFrom('app://notes'), await askFrom('app://other')]).toEqual([200, 403])
})

test('2 nodes: `models.share` lets the other node use a model', async () => {
  const { desk } = await startProxy(() => ({ 'models.share': true }))
  // A comma alone is an empty list.
  const attic = await addNode(desk, 'attic', {
    'models.enabled': true,
    'models.listen': 0,
    'models.servers': ',',
  })
  const [url = ''] = (await attic.client.models({})).urls
  await expect.poll(() => answerer(chat(url, 'small'))).toBe('desk')
})

test('with `models.waitMs` at 0, a request does not wait for a server that is starting', async () => {
  const { server, desk, url } = await startProxy(() => ({ 'models.waitMs': 0 }))
  server.status = 503
  // While the time stands still, any other timeout never ends.
  const stoppedMs = desk.host.scheduler.now()
  const now = vi.spyOn(desk.host.scheduler, 'now').mockReturnValue(stoppedMs)
  onTestFinished(() => now.mockRestore())
  expect(await answerer(chat(url, 'small'))).toMatch(/^503 .*loading/i)
})
