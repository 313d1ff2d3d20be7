import { expect, it } from 'vitest'
import { CodedError, silentLogger } from '../../../../src/base/index.ts'
import { type FilesStepParts, listFilesSteps } from '../../../../src/features/files/node/files-step.ts'
import type { StepInit } from '../../../../src/node/index.ts'
import type { Outcome } from '../../../../src/task/index.ts'
import { UNCOLLECTED_RESULTS } from '../../../../src/task/index.ts'

const COMMAND = { argv: ['true'], env: {}, files: { workspace: 'w', name: 'project' } }
const EXITED: Outcome = { cause: 'exited', exitCode: 0, quiet: true, outputBytes: 0 }
const FILES = { files: 1, bytes: 5, deleted: 0 }

/** @returns what the attempt asked for, in order. */
function attempt(
  others: Partial<FilesStepParts['files']> = {},
  parts: (asked: string[]) => object = () => ({}),
) {
  const asked: string[] = []
  const files = {
    findCopy: () => undefined,
    listMounts: () => [],
    bring: async () => {
      asked.push('bring')
      return []
    },
    collect: async () => {
      asked.push('collect')
      return FILES
    },
    leave: async () => void asked.push('leave'),
    ...others,
  } as FilesStepParts['files']
  const [made] = listFilesSteps({ files, logger: silentLogger, ...parts(asked) }, {
    purpose: 'attempt',
    record: { resources: { live: ['log'] } },
    command: COMMAND,
    endGuestCommands: async () => undefined,
  } as unknown as StepInit)
  if (made === undefined) throw new RangeError('a task with files')
  const end = (outcome: Outcome, facts = {}) =>
    made.cleanUp?.(outcome, facts as never)?.then((changes) => ({ ...outcome, ...changes }))
  return { made, asked, end }
}

it('what the command has made is part of its outcome', async () => {
  expect(await attempt().end(EXITED)).toEqual({ ...EXITED, files: FILES })
})

it.each(['lease-lost', 'node-stopping', 'cancelled', 'timeout'] as const)(
  'after the stop %s, what the command has made is kept',
  async (cause) => {
    const { made, asked, end } = attempt()
    made.stop?.(cause)
    expect(await end({ ...EXITED, cause: 'cancelled' })).toMatchObject({ files: FILES })
    expect(asked).toEqual(['collect'])
  },
)

it('an interrupted command whose files cannot be collected keeps its copy and its cause', async () => {
  const { made, asked, end } = attempt({
    collect: async () => Promise.reject(new CodedError('files.process_lost')),
  })
  made.stop?.('node-stopping')
  expect(await end({ ...EXITED, cause: 'cancelled' })).toEqual({
    ...EXITED,
    cause: 'cancelled',
    files: UNCOLLECTED_RESULTS,
  })
  expect(asked).toEqual([])
})

it.each([
  ['unknown processes', {}, true],
  ['a living process', { remaining: [{ pid: process.pid, command: 'node', isProtected: true }] }, true],
  ['a process that has gone', { remaining: [{ pid: 2 ** 30, command: 'node', isProtected: true }] }, false],
  ['a late GPU driver', { isGpuHeld: true }, false],
])('a collection waits for an end that is unproven because of %s: %j, %s', async (_, end, waits) => {
  const made = attempt({
    collect: async (_, { mayStillWrite }) => (mayStillWrite?.() ? UNCOLLECTED_RESULTS : FILES),
  })
  expect((await made.end({ ...EXITED, quiet: false }, end))?.files).toEqual(
    waits ? UNCOLLECTED_RESULTS : FILES,
  )
})

it.each([
  ['files.changed', 'spawn-failed'],
  ['files.no_room', 'files-missing'],
] as const)('%s ends the attempt as %s', async (code, cause) => {
  const { made } = attempt({ bring: async () => Promise.reject(new CodedError(code)) })
  await expect(made.start({})).rejects.toMatchObject({ outcome: { cause, errorCode: code } })
})

it('a task gives up its copy while it waits for its turn, and frees its path only after its results are stored', async () => {
  const turns = [{ reason: 'database_in_use' }]
  const { made, asked, end } = attempt({}, (asked) => ({
    samePath: {
      choosePath: async () => turns.pop(),
      waitForTurn: async () => asked.push('wait'),
      listWarnings: () => [],
      save: () => undefined,
      finish: async () => undefined,
      inspect: () => ({}),
      addMountPoints: () => [],
      forget: () => asked.push('free path'),
    },
    sendLiveFiles: () => asked.push('start live') && { stop: () => asked.push('stop live') },
  }))
  await made.start({})
  await end(EXITED)
  expect(asked).toEqual([
    'bring',
    'leave',
    'wait',
    'bring',
    'start live',
    'stop live',
    'collect',
    'free path',
  ])
})

it('a command whose results are lost at the worker has not completed its task', async () => {
  const { end } = attempt({ collect: async () => Promise.reject(new CodedError('files.forgotten')) })
  expect(await end(EXITED)).toMatchObject({ cause: 'files-missing', errorCode: 'files.forgotten' })
})

it('a command that ended by itself just before the worker was stopped keeps its results', async () => {
  const { made, end } = attempt()
  made.stop?.('node-stopping')
  expect(await end(EXITED)).toEqual({ ...EXITED, files: FILES })
})
