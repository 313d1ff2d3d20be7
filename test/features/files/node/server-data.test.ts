import { expect, it } from 'vitest'
import { checkServerData } from '../../../../src/features/files/node/server-data.ts'

const WEB = { name: 'web' }

const ended = (state: string, conflicts: object[] = [], more = {}) => ({
  task: { ...WEB, taskId: '7', createdUnixMs: 1, endedUnixMs: 2, folder: { home: { state } }, ...more },
  conflicts,
})
const running = ended('', [], { endedUnixMs: undefined, restartsAlways: true, folder: {} })

const check = (earlier: object, server = WEB, files: string[] = []) =>
  checkServerData(server.name, [earlier] as never, (path) => files.includes(path))
    .map(({ text }) => text)
    .join('\n')

it('a server is told of the data that it lacks', () => {
  expect(check(ended('kept'))).toContain('has left on its worker')
  expect(check(running)).toContain('this server lacks')
  expect(check(ended('home'))).toBe('')
})

it('a server is refused while its data lies under a conflict name', () => {
  const earlier = ended('home', [{ path: 'app.db', as: 'app.from-nas.db' }])
  expect(() => check(earlier, WEB, ['app.from-nas.db'])).toThrow('as app.from-nas.db')
  expect(check(earlier, { name: 'wiki' }, ['app.from-nas.db'])).toBe('')
  expect(check(earlier)).toBe('')
})
