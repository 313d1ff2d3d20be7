/** Runs `populi up` as a process of its own, on a folder of its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { initNode } from '../../src/library/index.ts'

const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))

async function founded(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-up-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const dataDir = join(folder, 'desk')
  await initNode({ dataDir, nodeId: 'desk' })
  return dataDir
}

/** Resolves when the node is up. */
async function up(dataDir: string) {
  const argv = [MAIN, 'up', '--json', '--data-dir', dataDir, '--peer-port', '0', '--facade-port', '0']
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'pipe'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  let err = ''
  child.stderr.on('data', (chunk: Buffer) => {
    err += chunk
  })
  const ended = once(child, 'close').then(([code, signal]) => ({ code, signal, err }))
  const [ready] = await Promise.race([
    once(createInterface({ input: child.stdout }), 'line'),
    ended.then(({ err }) => [err]),
  ])
  expect(JSON.parse(String(ready))).toMatchObject({ event: 'ready' })
  return { child, ended }
}

test('a closed terminal stops the node in good order', async () => {
  const { child, ended } = await up(await founded())
  child.kill('SIGHUP')
  expect(await ended).toMatchObject({ code: 0, signal: null })
})

test('a node whose folder was deleted says so, and ends', async () => {
  const dataDir = await founded()
  const { ended } = await up(dataDir)
  await rm(dataDir, { recursive: true })
  const { code, err } = await ended
  expect(code).toBe(3)
  expect(err).toContain(
    `populi: the data directory ${dataDir} was deleted, moved or replaced while the node was running\n`,
  )
})
