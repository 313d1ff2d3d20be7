import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import { isSealed, WriteBarrier } from '../../../../src/features/files/process/barrier.ts'
import { syncPath } from '../../../../src/os/index.ts'

vi.mock('../../../../src/os/durable.ts', { spy: true })

let folder: string
let barrier: WriteBarrier

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-barrier-'))
  barrier = new WriteBarrier()
})

afterEach(() => {
  vi.useRealTimers()
  vi.mocked(syncPath).mockReset()
  rmSync(folder, { recursive: true })
})

function write(name: string): string {
  writeFileSync(join(folder, name), name)
  barrier.seal(join(folder, name))
  return join(folder, name)
}

/** The next sync of a path ends when the test says so. */
function holdNextSync(): PromiseWithResolvers<void> {
  const held = Promise.withResolvers<void>()
  vi.mocked(syncPath).mockReturnValueOnce(held.promise)
  return held
}

const errorWith = (code: string) => Object.assign(new Error(code), { code })

test('a file whose sync has failed stays untrusted, also after a later sync has succeeded', async () => {
  const file = write('model')
  vi.mocked(syncPath).mockRejectedValueOnce(errorWith('ENOSPC'))
  await expect(barrier.sync()).rejects.toMatchObject({ code: 'files.disk_full' })

  await barrier.add(folder, ['model']).sync()

  expect(barrier.trusts(file)).toBe(false)
})

test('a sync fails with the one that was under way, because its caller may rely on those files', async () => {
  write('model')
  const held = holdNextSync()
  const both = Promise.allSettled([barrier.sync(), barrier.sync()])
  held.reject(errorWith('EIO'))

  expect(await both).toMatchObject(Array(2).fill({ reason: { code: 'files.unwritable' } }))
})

test('a file that is written again during its sync is sealed only by the next one', async () => {
  const file = write('record')
  const held = holdNextSync()
  const first = barrier.sync()
  write('record')
  held.resolve()
  await first
  expect(isSealed(statSync(file))).toBe(false)

  await barrier.sync()

  expect(isSealed(statSync(file))).toBe(true)
})

test('later syncs share one batch, which further writes do not put off', async () => {
  vi.useFakeTimers()
  const files = [write('one')]
  barrier.syncLater()
  vi.advanceTimersByTime(LIMITS.laterSyncDelayMs - 1)
  files.push(write('two'))
  barrier.syncLater()
  expect(syncPath).not.toHaveBeenCalled()

  vi.advanceTimersByTime(1)

  expect(vi.mocked(syncPath).mock.calls.flat().sort()).toEqual([folder, ...files])
  await barrier.sync()
  expect(files.map((file) => isSealed(statSync(file)))).toEqual([true, true])
})

test('a later sync reports its failure', async () => {
  vi.useFakeTimers()
  const file = write('input')
  vi.mocked(syncPath).mockRejectedValueOnce(errorWith('EIO'))
  const failed = new Promise<void>((resolve) => barrier.syncLater(resolve))

  vi.runAllTimers()
  await failed

  expect(barrier.trusts(file)).toBe(false)
})

test('a failed sync fails each operation whose paths it has taken along, and their next try syncs them', async () => {
  const [syncOwn, syncOther] = [barrier.begin(folder), barrier.begin('/other')]
  const file = write('model')
  vi.mocked(syncPath).mockRejectedValue(errorWith('EIO'))
  await expect(syncOther()).rejects.toThrow()
  await expect(syncOwn()).rejects.toMatchObject({ code: 'files.unwritable' })
  await barrier.begin('/other')()

  vi.mocked(syncPath).mockReset()
  await barrier.begin(folder)()

  expect(syncPath).toHaveBeenCalledWith(file)
})
