import { describe, expect, test } from 'vitest'
import { LIMITS, taskId } from '../../../src/base/index.ts'
import {
  abridgeTaskView,
  compareTasksNewestFirst,
  mergeTaskPages,
  selectTaskPage,
} from '../../../src/features/anywhere/listing.ts'
import { findTask } from '../../../src/features/anywhere/node/task-names.ts'
import type { TaskQuery, TaskView } from '../../../src/node/control/index.ts'
import { ATTIC, DONE, QUEUED } from '../../node/control/fake-control.ts'
import { createNameSources } from './name-sources.ts'

const task = (id: number, createdUnixMs: number, more: Partial<TaskView> = {}) =>
  ({ ...DONE, taskId: taskId(`${id}`), createdUnixMs, ...more }) as TaskView
const unfinished = { state: QUEUED.state, endedUnixMs: undefined }

test('the pages of three machines list each task once and in order, also when one machine sends short pages', () => {
  const machines = [0, 1, 2].map((machine) =>
    Array.from({ length: 40 }, (_, at) => task(1000 * (machine + 1) + at, Math.floor(at / (machine + 1)))),
  )
  const listed: TaskView[] = []
  let before: TaskQuery['before']
  do {
    const page = mergeTaskPages(
      machines.map((tasks, at) => selectTaskPage(tasks, { before, limit: at === 1 ? 2 : 7 })),
      7,
    )
    listed.push(...page.tasks)
    before = page.next
  } while (before !== undefined)

  expect(listed).toEqual(machines.flat().sort(compareTasksNewestFirst))
})

test('of two views of a task, that of its submitter is listed', () => {
  const views = [
    task(1, 1, { source: 'note', state: 'running' }),
    task(1, 1),
    task(1, 1, { source: 'worker' }),
  ]
  expect(mergeTaskPages([{ tasks: views, next: undefined }], 5).tasks).toEqual([views[1]])
})

test.each<[Partial<TaskQuery>, number[]]>([
  [{}, [30, 20, 10]],
  [{ partOf: taskId('20') }, [21]],
  [{ members: 'all', text: 'SWEEP' }, [21, 20]],
  [{ text: 'größe  train' }, [10]],
  [{ text: '30' }, [30]],
  [{ name: 'python3' }, [10]],
  [{ states: ['queued'] }, [30, 20]],
  [{ states: ['running'] }, [20]],
  [{ sinceUnixMs: 50 as never }, [30, 20]],
])('the query %j lists %j', (query, ids) => {
  const tasks = [
    task(10, 1, { argv: ['/usr/bin/python3', 'train.py', '--Größe'], endedUnixMs: 49 as never }),
    task(20, 2, { argv: ['x'], name: 'sweep', reason: 'array_at_work', ...unfinished }),
    task(21, 3, { argv: ['x'], name: 'sweep[1]', partOf: taskId('20') }),
    task(30, 4, { argv: ['x'], ...unfinished }),
  ]
  expect(selectTaskPage(tasks, { ...query, limit: 9 }).tasks.map((one) => Number(one.taskId))).toEqual(ids)
})

test('a long command is cut between characters', () => {
  const { argv } = abridgeTaskView(task(1, 1, { argv: ['x', '😀'.repeat(5000), 'y'] }))
  expect(argv).toHaveLength(2)
  expect(argv.join(' ').length).toBeLessThanOrEqual(LIMITS.listedCommandCharsMax + 1)
  expect(argv[1]?.isWellFormed()).toBe(true)
})

describe('the task that a person means', () => {
  const own = [
    task(4711, 1, { name: 'train' }),
    task(47110, 2, { name: 'train', ...unfinished }),
    task(900, 3, { name: '2026' }),
    task(901, 4, { name: '2026[1]', partOf: taskId('900') }),
    task(20261, 0),
    task(77, 6, { name: 'nightly', schedule: 'nightly' }),
  ]
  const others = [task(555, 5, { name: 'train', submitter: ATTIC }), task(656, 7, { submitter: ATTIC })]
  const find = async (typed: string, ends = false) =>
    Number(
      (await findTask(createNameSources([...own, ...others]), { typed, use: ends ? 'end' : 'read' })).task
        .taskId,
    )

  test.each([
    ['a whole id that begins another one', '4711', false, 4711],
    ['the beginning of an id elsewhere', '55', false, 555],
    ['the beginning of an array and its members', '90', false, 900],
    ['a name that also begins an id', '2026', false, 900],
    ['a member', '2026[1]', false, 901],
    ['an own unfinished one before a newer one of the name', 'train', false, 47110],
    ['the run of a schedule', 'nightly', true, 77],
    ['the only unfinished one of a name, to end it', 'train', true, 47110],
    ['the last that was typed here', 'last', false, 900],
  ])('%s', async (_, typed, ends, id) => expect(await find(typed, ends)).toBe(id))

  test('a beginning of two ids is refused with both, and an unknown word with the list to read', async () => {
    await expect(find('47')).rejects.toThrow(/47110 \(train, queued.*4711 \(train, completed/)
    await expect(find('trian')).rejects.toMatchObject({ code: 'task.not_found' })
  })
})

test('a member on another machine is found by its whole id, however short that is', async () => {
  const sources = createNameSources([
    task(4500, 1, { submitter: ATTIC }),
    task(4501, 2, { submitter: ATTIC, partOf: taskId('4500') }),
  ])
  const find = async (typed: string) => (await findTask(sources, { typed, use: 'read' })).task.taskId
  expect([await find('4501'), await find('450')]).toEqual(['4501', '4500'])
})

describe('a name that was also used on another machine', () => {
  const theirs = (id: number, more: Partial<TaskView> = {}) =>
    task(id, id, { name: 'train', submitter: ATTIC, ...unfinished, ...more })
  const end = (typed: string, tasks: readonly TaskView[]) =>
    findTask(createNameSources(tasks), { typed, use: 'end' })

  test.each([
    ['at their own submitter', {}],
    ['kept by this machine', { submitter: undefined, typedOn: ATTIC }],
  ])('300 newer tasks %s do not hide the own one', async (_, where) => {
    const many = Array.from({ length: 300 }, (_, at) => theirs(at + 2, where))
    expect(await end('train', [task(1, 1, { name: 'train' }), ...many])).toMatchObject({
      task: { taskId: '1' },
      other: { taskId: '301' },
    })
  })

  test('the refusal to choose among own tasks names the other one apart', async () => {
    const own = [1, 2].map((id) => task(id, id, { name: 'train' }))
    await expect(end('train', [...own, theirs(3)])).rejects.toThrow(
      /: 2 \(.*, 1 \(.*; task 3 .* was typed on attic/,
    )
  })

  test('a member that only the other sweep has is refused', async () => {
    const member = theirs(8, { name: 'train[7]', partOf: taskId('2') })
    expect((await end('train[7]', [theirs(2), member])).task.taskId).toBe('8')
    await expect(end('train[7]', [task(1, 1, { name: 'train' }), theirs(2), member])).rejects.toThrow(
      /task 8 .* was typed on attic/,
    )
  })
})
