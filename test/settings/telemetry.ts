import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { REQUEST, temporaryFolder } from '../node/control/harness.ts'
import { captureLog, listen, startDesk } from './support.ts'

test('`otel.endpoint` gets traces, and with `otel.audit` the audit log, with the headers of `otel.headersFile`', async () => {
  const received = new Set<string>()
  const collector = createServer((request, response) => {
    received.add(`${request.url} ${request.headers.authorization}`)
    request.resume().on('end', () => response.end())
  })
  const headers = join(await temporaryFolder(), 'headers')
  await writeFile(headers, 'Authorization: Bearer sesame\n', { mode: 0o600 })
  const desk = await startDesk({
    'otel.endpoint': `http://${await listen(collector)}`,
    'otel.headersFile': headers,
    'otel.audit': true,
  })
  await desk.client.submit(REQUEST)
  await desk.client.invite({ ttlMs: 600_000 })
  await expect
    .poll(() => [...received].sort())
    .toEqual(['/v1/logs Bearer sesame', '/v1/traces Bearer sesame'])
})

test('`log.level` keeps lower messages out of the log', async () => {
  const readLog = captureLog()
  // Every start logs its addresses as `info`, and an audit export without a collector is a warning.
  await startDesk({ 'log.level': 'warn', 'otel.audit': true })
  const levels = readLog().map(({ level }) => level)
  expect(levels).toContain('warn')
  expect(levels).not.toContain('info')
})
