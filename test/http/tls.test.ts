import { once } from 'node:events'
import { copyFileSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type SecureVersion } from 'node:tls'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { ROUTES } from '../../src/contract/index.ts'
import { postJoinRequest } from '../../src/node/identity/enrol-client.ts'
import { listening } from './support/client.ts'

const CERTIFICATES = join(import.meta.dirname, '../testdata/http')

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-tls-'))
  install('first', 1)
})
afterEach(() => {
  rmSync(folder, { recursive: true, force: true })
})

const files = () =>
  ({ certificate: join(folder, 'cert.pem'), key: join(folder, 'key.pem'), minVersion: 'TLSv1.3' }) as const

function install(name: string, changedAtSeconds: number): void {
  copyFileSync(join(CERTIFICATES, `${name}.pem`), files().certificate)
  copyFileSync(join(CERTIFICATES, `${name}.key.pem`), files().key)
  utimesSync(files().certificate, changedAtSeconds, changedAtSeconds)
}

/** Returns the subject of the certificate, and the answer. */
async function ask(port: number, maxVersion: SecureVersion = 'TLSv1.3'): Promise<[string, string]> {
  const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false, maxVersion })
  await once(socket, 'secureConnect')
  const name = String(socket.getPeerCertificate().subject.CN)
  socket.write('GET /health HTTP/1.1\r\nconnection: close\r\n\r\n')
  const heard = await socket.toArray()
  return [name, Buffer.concat(heard).toString().slice(0, 15)]
}

test('a façade with a certificate uses the configured TLS version, and loads a renewed certificate', async () => {
  const { url, port, clock } = await listening({ tls: files() })
  expect(url).toMatch(/^https:/)
  expect(await ask(port)).toEqual(['first', 'HTTP/1.1 200 OK'])
  await expect(ask(port, 'TLSv1.2')).rejects.toThrow()
  install('second', 2)
  expect((await ask(port))[0]).toBe('first')
  clock.bootMs += 10_000
  // The first connection makes the server check the files.
  await ask(port)
  expect((await ask(port))[0]).toBe('second')
})

test('an unusable certificate is an error at the start; later the previous one stays', async () => {
  const { port, clock, logger } = await listening({ tls: files() })
  writeFileSync(files().certificate, 'half a certificate')
  clock.bootMs += 10_000
  await ask(port)
  expect(await ask(port)).toEqual(['first', 'HTTP/1.1 200 OK'])
  expect(logger.lines.join()).toContain('cannot be used')
  await expect(listening({ tls: files() })).rejects.toMatchObject({ code: 'config.invalid' })
  rmSync(files().certificate)
  await expect(listening({ tls: files() })).rejects.toMatchObject({ code: 'config.invalid' })
})

test('a machine that joins names a self-signed certificate as the cause', async () => {
  const { url } = await listening({ tls: files() })
  const request = { version: 1 as const, session: new Uint8Array(16), share: new Uint8Array(32) }
  const bounds = { attemptMsMax: 60_000, answerBytesMax: 1000 }
  await expect(
    postJoinRequest({ url, proxy: undefined }, ROUTES.words, request, new AbortController().signal, bounds),
  ).rejects.toMatchObject({ code: 'enrol.certificate', message: expect.stringContaining('self-signed') })
})
