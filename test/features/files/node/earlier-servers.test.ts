import { expect, it } from 'vitest'
import { checkServerData, warnAboutRunningServer } from '../../../../src/features/files/node/server-data.ts'

const WEB = { name: 'web', argv: ['python3', 'app.py', '8000'] }
const OTHER = { name: 'wiki', argv: ['wiki', 'serve'] }

const ended = (state: string, beside: object[] = [], more = {}) => ({
  task: {
    ...WEB,
    taskId: '7',
    createdUnixMs: 1,
    endedUnixMs: 2,
    folder: { path: '/a', home: { state, beside } },
    ...more,
  },
  downloaded: state === 'home' ? ['app.db'] : [],
})
const running = ended('', [], { endedUnixMs: undefined, folder: { path: '/a' } })

const check = (server: typeof WEB, path: string, earlier: object[], disk: Record<string, number>) =>
  checkServerData({ ...server, path }, earlier as never, (one) =>
    disk[one] === undefined ? undefined : { size: disk[one], ctimeMs: disk[`${one} changed`] ?? 0 },
  ).join('\n')

it.each([
  ['its folder', '/a', ended('kept'), { '/a': 0 }, 'has left on its worker'],
  ['its folder, while it runs', '/a', running, { '/a': 0 }, 'the two share no data'],
  ['a copy', '/b', ended('kept'), { '/a': 0 }, 'copy the folder again'],
  ['a copy, while it runs', '/b', running, { '/a': 0 }, 'cancel both'],
  ['an older copy', '/b', ended('home'), { '/a': 0, '/a/app.db': 9, '/b/app.db': 4 }, 'that folder: app.db'],
  [
    'an older copy of the same size',
    '/b',
    ended('home'),
    { '/a': 0, '/a/app.db': 9, '/a/app.db changed': 1, '/b/app.db': 9 },
    'that folder: app.db',
  ],
  ['the renamed folder', '/b', ended('waiting'), {}, 'move the folder back to /a'],
])('a server from %s is told of the data that it lacks', (_, path, earlier, disk, says) => {
  expect(check(WEB, path, [earlier], disk)).toContain(says)
  expect(check({ name: 'test', argv: ['python3', 'app.py', '8001'] }, path, [earlier], disk)).toContain(says)
})

it.each([
  ['its folder', WEB, '/a', ended('home'), { '/a': 0 }],
  ['a whole copy', WEB, '/b', ended('home'), { '/a': 0, '/a/app.db': 9, '/b/app.db': 9 }],
  ['the folder, renamed with its data', WEB, '/b', ended('home'), { '/b/app.db': 9 }],
  ['another project', OTHER, '/b', ended('kept'), {}],
])('a server from %s gets no warning', (_, server, path, earlier, disk) => {
  expect(check(server, path, [earlier], disk)).toBe('')
})

it('a folder is not compared with its original once it has had a server of its own', () => {
  const own = ended('home', [], { createdUnixMs: 3, folder: { path: '/b' } })
  expect(check(WEB, '/b', [own, ended('kept')], { '/a': 0 })).toBe('')
})

it('the warning is about the server of that name, not a newer one with the same program', () => {
  const newer = ended('home', [], { name: 'wiki', createdUnixMs: 3, folder: { path: '/c' } })
  expect(check(WEB, '/b', [ended('waiting'), newer], { '/c': 0 })).toContain('move the folder back to /a')
})

it('another command is told of a server only while that runs from its folder', () => {
  expect(warnAboutRunningServer([running] as never, '/a').join()).toContain('`populi files 7 --get`')
  expect(warnAboutRunningServer([running] as never, '/b')).toEqual([])
  expect(warnAboutRunningServer([ended('home')] as never, '/a')).toEqual([])
})

it('a server is told of the caches that the last one has left', () => {
  const stays = [{ path: '.cache', because: 'machine' }]
  const earlier = [ended('home', [], { node: 'nas', folder: { path: '/a', stays } })]
  expect(check(WEB, '/a', earlier, { '/a': 0 })).toMatch(/in its copy on nas; .*: \.cache$/)
})

it('a server is refused while its data lies under a conflict name', () => {
  const earlier = [ended('home', [{ path: 'app.db', as: 'app.from-nas.db' }])]
  expect(() => check(WEB, '/a', earlier, { '/a/app.from-nas.db': 9 })).toThrow('came home as app.from-nas.db')
  expect(check(WEB, '/a', earlier, {})).toBe('')
})
