import { expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { ResultDownload } from '../../../src/node/submitter/result-download.ts'
import { NO_RESULT_DOWNLOADS } from '../../../src/node/submitter/submitter-context.ts'
import type { DownloadState, TaskRecord } from '../../../src/task/index.ts'

const HOME: DownloadState = { state: 'home', files: 1, bytes: 5, names: ['a'], beside: [], stayed: [] }

/** A task that has ended with one file. @param tries what becomes of each try to download it. */
function ended(tries: (DownloadState | CodedError)[], cause: 'exited' | 'cancelled' = 'exited', bytes = 5) {
  let record = {
    folder: { path: '/project', deletes: false },
    work: { command: {} },
    demand: {},
    outcome: { cause, quiet: true, outputBytes: 0, files: { files: 1, bytes, deleted: 0 } },
  } as TaskRecord
  const timers: (() => void)[] = []
  const resultDownload = new ResultDownload({
    context: {
      resultDownloads: () => ({
        ...NO_RESULT_DOWNLOADS,
        bringHome: async () => {
          const next = tries.shift()
          if (next === undefined || next instanceof CodedError)
            throw next ?? new CodedError('files.process_lost')
          return next
        },
        later: (callback) => void timers.push(callback),
      }),
      isStopped: () => false,
    },
    record: () => record,
    report: () => undefined,
    onCollected: () => undefined,
    onCheckpoint: () => undefined,
    told: (home) => {
      record = { ...record, folder: { path: '/project', deletes: false, home } }
    },
  })
  return { resultDownload, timers, home: () => record.folder?.home }
}

it('the files come home once', async () => {
  const { resultDownload, home } = ended([HOME])
  await Promise.all([resultDownload.try(), resultDownload.try()])
  expect(home()).toEqual(HOME)
  expect(resultDownload.isExpected).toBe(false)
})

it('`--get` downloads all files while the small ones of a large result are on their way', async () => {
  const { resultDownload, home } = ended([HOME], 'exited', LIMITS.resultDownloadBytesMax + 1)
  await Promise.all([resultDownload.try(), resultDownload.get()])
  expect(home()).toEqual(HOME)
})

it('files on a worker that is away wait, and come with a later try', async () => {
  const { resultDownload, timers, home } = ended([
    new CodedError('net.peer_unreachable', { peer: 'attic' }),
    HOME,
  ])
  await resultDownload.try()
  expect(home()).toMatchObject({ state: 'waiting', files: 1, error: { code: 'net.peer_unreachable' } })
  expect(resultDownload.isExpected).toBe(true)
  timers.shift()?.()
  await resultDownload.try()
  expect(home()).toEqual(HOME)
})

it('after a cancel the files stay at the worker until somebody asks for them', async () => {
  const { resultDownload, home } = ended([HOME], 'cancelled')
  await resultDownload.try()
  expect(home()).toMatchObject({ state: 'kept', files: 1 })
  expect(resultDownload.isExpected).toBe(false)
  await resultDownload.try(true)
  expect(home()).toEqual(HOME)
})

it('results that are larger than most disks have room for stay at the worker, too', async () => {
  const { resultDownload, home } = ended([HOME], 'exited', LIMITS.resultDownloadBytesMax + 1)
  await resultDownload.try()
  expect(home()).toMatchObject({ state: 'kept', files: 1 })
})
