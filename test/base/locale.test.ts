import { expect, test } from 'vitest'
import { formatLocale, parseLocale } from '../../src/base/index.ts'

test.each([
  [{}, { LANG: 'C' }],
  [{ LANG: 'sr_RS.UTF-8@latin', LC_ALL: '', LC_PAPER: 'de_DE' }, { LANG: 'sr_RS.UTF-8@latin' }],
  [{ LC_CTYPE: 'UTF-8' }, { LANG: 'C', LC_CTYPE: 'C.UTF-8' }],
])('the locale %j arrives as %j', (env, arrived) => {
  expect(parseLocale(formatLocale(env))).toEqual(arrived)
})

test('a worker takes no other variable and no path', () => {
  expect(parseLocale('LD_PRELOAD=a LANG=../a LC_TIME=a/b LC_ALL=-x LC_CTYPE=C')).toEqual({ LC_CTYPE: 'C' })
})
