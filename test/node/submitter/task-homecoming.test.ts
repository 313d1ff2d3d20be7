import { expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { NO_HOMECOMINGS } from '../../../src/node/submitter/submitter-context.ts'
import { TaskHomecoming } from '../../../src/node/submitter/task-homecoming.ts'
import type { ComeHome, TaskRecord } from '../../../src/task/index.ts'

const HOME: ComeHome = { state: 'home', files: 1, bytes: 5, names: ['a'], beside: [], stayed: [] }

/** A task that has ended with one file. @param tries what becomes of each try to bring it home. */
function ended(tries: (ComeHome | CodedError)[], cause: 'exited' | 'cancelled' = 'exited', bytes = 5) {
  let record = {
    folder: { path: '/project', deletes: false },
    work: { command: {} },
    outcome: { cause, quiet: true, outputBytes: 0, files: { files: 1, bytes, deleted: 0 } },
  } as TaskRecord
  const timers: (() => void)[] = []
  const homecoming = new TaskHomecoming({
    context: {
      homecomings: () => ({
        ...NO_HOMECOMINGS,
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
    noted: () => undefined,
    told: (home) => {
      record = { ...record, folder: { path: '/project', deletes: false, home } }
    },
  })
  return { homecoming, timers, home: () => record.folder?.home }
}

it('the files come home once', async () => {
  const { homecoming, home } = ended([HOME])
  await Promise.all([homecoming.try(), homecoming.try()])
  expect(home()).toEqual(HOME)
  expect(homecoming.isExpected).toBe(false)
})

it('files on a worker that is away wait, and come with a later try', async () => {
  const { homecoming, timers, home } = ended([
    new CodedError('net.peer_unreachable', { peer: 'attic' }),
    HOME,
  ])
  await homecoming.try()
  expect(home()).toMatchObject({ state: 'waiting', files: 1, error: { code: 'net.peer_unreachable' } })
  expect(homecoming.isExpected).toBe(true)
  timers.shift()?.()
  await homecoming.try()
  expect(home()).toEqual(HOME)
})

it('after a cancel the files stay at the worker until somebody asks for them', async () => {
  const { homecoming, home } = ended([HOME], 'cancelled')
  await homecoming.try()
  expect(home()).toMatchObject({ state: 'kept', files: 1 })
  expect(homecoming.isExpected).toBe(false)
  await homecoming.try(true)
  expect(home()).toEqual(HOME)
})

it('results that are larger than most disks have room for stay at the worker, too', async () => {
  const { homecoming, home } = ended([HOME], 'exited', LIMITS.homecomingBytesMax + 1)
  await homecoming.try()
  expect(home()).toMatchObject({ state: 'kept', files: 1 })
})
