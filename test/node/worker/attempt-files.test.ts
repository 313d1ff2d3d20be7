import { expect, it } from 'vitest'
import { CodedError, silentLogger } from '../../../src/base/index.ts'
import { createAttemptFiles } from '../../../src/node/worker/attempt-files.ts'
import { NOOP_TASK_FILES, type TaskFiles } from '../../../src/node/worker/worker-context.ts'
import type { OfferRecord, Outcome } from '../../../src/task/index.ts'

const RECORD = {
  work: { command: { argv: ['true'], env: {}, files: { workspace: 'w', name: 'project' } } },
} as unknown as OfferRecord
const EXITED: Outcome = { cause: 'exited', exitCode: 0, quiet: true, outputBytes: 0 }
const FILES = { files: 1, bytes: 5, deleted: 0 }

/** @returns what the attempt asked for, in order. */
function attempt(files: Partial<TaskFiles> = {}) {
  const asked: string[] = []
  const parts: TaskFiles = {
    ...NOOP_TASK_FILES,
    collect: async () => {
      asked.push('collect')
      return FILES
    },
    leave: async () => void asked.push('leave'),
    ...files,
  }
  const context = { files: () => parts, logger: silentLogger }
  const made = createAttemptFiles(context, RECORD, () => undefined)
  if (made === undefined) throw new RangeError('a task with files')
  const end = (outcome: Outcome) => new Promise<Outcome>((resolve) => made.collect(outcome, resolve))
  return { made, asked, end }
}

it('what the command has made is part of its outcome', async () => {
  expect(await attempt().end(EXITED)).toEqual({ ...EXITED, files: FILES })
})

it.each(['lease-lost', 'node-stopping', 'cancelled', 'timeout'] as const)(
  'after the stop %s, what the command has made is kept',
  async (cause) => {
    const { made, asked, end } = attempt()
    made.stop(cause)
    expect(await end({ ...EXITED, cause: 'cancelled' })).toMatchObject({ files: FILES })
    expect(asked).toEqual(['collect'])
  },
)

it('an interrupted command whose files cannot be kept gives its copy back, and keeps its cause', async () => {
  const { made, asked, end } = attempt({
    collect: async () => Promise.reject(new CodedError('files.process_lost')),
  })
  made.stop('node-stopping')
  expect(await end({ ...EXITED, cause: 'cancelled' })).toEqual({ ...EXITED, cause: 'cancelled' })
  expect(asked).toEqual(['leave'])
})

it('a folder that may still be written to is neither collected nor given away', async () => {
  const { asked, end } = attempt()
  expect(await end({ ...EXITED, quiet: false })).toEqual({ ...EXITED, quiet: false })
  expect(asked).toEqual([])
})

it.each([
  ['files.changed', true],
  ['files.no_room', false],
] as const)('%s is about the task itself: %s', async (code, isAboutTheTask) => {
  const { made } = attempt({ bring: async () => Promise.reject(new CodedError(code)) })
  const failed = await new Promise((resolve) =>
    made.bring(
      () => undefined,
      (...why) => resolve(why),
    ),
  )
  expect(failed).toEqual([expect.objectContaining({ code }), isAboutTheTask])
})

it('a command whose results are lost at the worker has not completed its task', async () => {
  const { end } = attempt({ collect: async () => Promise.reject(new CodedError('files.process_lost')) })
  expect(await end(EXITED)).toMatchObject({ cause: 'files-missing', errorCode: 'files.process_lost' })
})

it('a command that ended by itself just before the worker was stopped keeps its results', async () => {
  const { made, end } = attempt()
  made.stop('node-stopping')
  expect(await end(EXITED)).toEqual({ ...EXITED, files: FILES })
})
