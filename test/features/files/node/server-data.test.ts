import { expect, it } from 'vitest'
import { checkServerData, warnAboutRunningServer } from '../../../../src/features/files/node/server-data.ts'

const WEB = { name: 'web', argv: ['python3', 'app.py', '8000'] }

const ended = (state: string, conflicts: object[] = [], more = {}) => ({
  task: { ...WEB, taskId: '7', createdUnixMs: 1, endedUnixMs: 2, folder: { home: { state } }, ...more },
  conflicts,
})
const running = ended('', [], { endedUnixMs: undefined, folder: {} })

const check = (earlier: object, server = WEB, files: string[] = []) =>
  checkServerData(server, [earlier] as never, (path) => files.includes(path)).join('\n')

it('a server is told of the data that it lacks', () => {
  expect(check(ended('kept'))).toContain('has left on its worker')
  expect(check(running)).toContain('the two share no data')
  expect(check(ended('home'))).toBe('')
})

it('another command is told of a server only while that runs', () => {
  expect(warnAboutRunningServer([running.task] as never).join()).toContain('`populi files 7 --get`')
  expect(warnAboutRunningServer([ended('home').task] as never)).toEqual([])
})

it('a server is told of the caches that the last one has left', () => {
  const stays = [{ path: '.cache', because: 'machine' }]
  expect(check(ended('home', [], { node: 'nas', folder: { stays } }))).toMatch(
    /in its copy on nas; .*: \.cache$/,
  )
})

it('a server is refused while its data lies under a conflict name', () => {
  const earlier = ended('home', [{ path: 'app.db', as: 'app.from-nas.db' }])
  for (const server of [WEB, { name: 'test', argv: ['python3', 'app.py', '8001'] }])
    expect(() => check(earlier, server, ['app.from-nas.db'])).toThrow('came home as app.from-nas.db')
  expect(check(earlier, { name: 'wiki', argv: ['wiki'] }, ['app.from-nas.db'])).toBe('')
  expect(check(earlier)).toBe('')
})
