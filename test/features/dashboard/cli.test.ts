import { expect, test, vi } from 'vitest'
import { cli } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'

const DESKTOP = { env: { DISPLAY: ':0' }, account: 1000 }

test('on a desktop, the browser gets a link that works for this account only', async () => {
  const control = new FakeControl()
  const openInBrowser = vi.fn(async () => true)
  const { out } = await cli(['dashboard'], { ...DESKTOP, control, openInBrowser })
  expect(out).toBe('http://127.0.0.1:9848/ is open in your browser. You can bookmark it.\n')
  expect(openInBrowser).toHaveBeenCalledWith('http://127.0.0.1:9848/#code=1')
  expect(control.linksAsked).toEqual([{ account: 1000 }])
})

test('when no browser opens, another link is printed, with the way from another machine', async () => {
  const control = new FakeControl()
  const { out, err } = await cli(['dashboard'], { ...DESKTOP, control })
  expect(out).toBe('http://127.0.0.1:9848/#code=2\n')
  expect(control.linksAsked[1]).toEqual({})
  expect(err).toContain('ssh -L 9848:127.0.0.1:9848')
})

test('a link for a phone comes with a code to scan, on a terminal only', async () => {
  const argv = ['dashboard', '--via', ' Desk.example.ts.net/populi ']
  expect((await cli(argv, DESKTOP)).out).toBe('https://desk.example.ts.net/populi/#code=1\n')
  expect((await cli(argv, { columns: 80 })).out).toContain('▄▄▄▄▄')
})

test('another device gets few rights, unless more are named', async () => {
  const control = new FakeControl()
  await cli(['dashboard', '--on', 'wg0'], { control })
  await cli(['dashboard', '--on', 'wg0', '--may', 'See, output'], { control })
  expect(control.linksAsked.map(({ may }) => may?.join())).toEqual(['see,artifacts,stop', 'see,output'])
})

test('browsers are listed and signed out', async () => {
  expect((await cli(['dashboard', '--list'])).out).toMatch(/1 +Firefox on Android +now +now +wg0/)
  expect((await cli(['dashboard', '--sign-out', 'ALL'])).out).toBe('No browser is signed in.\n')
})

test.each([
  ['--via http://desk', 'an address with TLS'],
  ['--may run', 'see, artifacts'],
  ['--port 70000', '65535'],
  ['--sign-out phone', 'all'],
  ['--list --on wg0', '--on'],
])('dashboard %s is refused', async (options, accepted) => {
  const { code, err } = await cli(['dashboard', ...options.split(' ')])
  expect(code).toBe(2)
  expect(err).toContain(accepted)
})
