import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { nodeLogPath, rotateFullLog } from '../../src/cli/detached-node.ts'

it('a full log that cannot be copied is emptied, and the node goes on', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-log-'))
  const log = await open(nodeLogPath(folder), 'a')
  onTestFinished(() => log.close())
  await log.truncate(LIMITS.detachedLogBytesMax + 1)
  await rm(folder, { recursive: true })
  rotateFullLog(nodeLogPath(folder), log.fd)
  expect((await log.stat()).size).toBe(0)
})
