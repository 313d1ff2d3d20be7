import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { listUnknownReasonWarnings, readRules } from '../../../src/features/reactions/node/read-rules.ts'
import { readConfigFile } from '../../../src/node/config/index.ts'
import { writeSettings } from '../../../src/node/config/write-settings.ts'
import { rulesOf } from './support.ts'

const folder = mkdtempSync(join(tmpdir(), 'populi-rules-'))
const path = join(folder, 'populi.toml')
afterAll(() => rmSync(folder, { recursive: true }))

const GOOD = '[[reaction]]\non = "task:failed"\ndo = { run = "true" }\n'

test('the examples of the manual work as Windows saves them, also after `populi lend on`', () => {
  const manual = readFileSync(new URL('../../../docs/guides/reactions.md', import.meta.url), 'utf8')
  const text = [...manual.matchAll(/```toml\n(.*?)```/gs)].map(([, toml]) => toml).join('\n')
  writeFileSync(path, `\uFEFF${text.replaceAll('\n', '\r\n')}`)
  writeFileSync(join(folder, 'ntfy-topic'), '\uFEFFabc\r\n', 'utf16le')
  writeSettings(folder, { 'remote.lend': true })
  expect(readRules(readConfigFile(folder, FEATURES), 'admin')).toMatchObject({
    channels: [{ name: 'phone', topic: 'abc' }],
    rules: [{ ranLongerThanMs: 300_000, notify: ['phone'] }, { lastsMs: 120_000 }],
  })
})

test('the topic may stand at the end of the address', () => {
  expect(rulesOf('notify = [{ type = "NTFY", url = "http://localhost/push/abc" }]').channels).toMatchObject([
    { name: 'ntfy', url: 'http://localhost/push/', topic: 'abc' },
  ])
})

test.each([
  ['on = "task:faild"', /^line 5 .*did you mean task:failed/],
  ['on = []', /^line 5 .*empty/],
  ['do.run = "x"', /^line 4 .*on is missing/],
  ['on = "task:failed"\ncooldwn = "1h"', /^line 6 .*did you mean cooldown/],
  ['on = "task:failed"\ncooldown = 5', /^line 6 .*write 5s or 5m/],
  ['on = "task:failed"\nlasts = "5m"', /^line 6 .*applies only to/],
  ['on = "task:failed"\ndo = { notify = "phone" }', /^line 6 .*the file has none/],
  ['on = "task:failed"\ndo = { drain = false }', /^line 6 .*does nothing/],
  ['on = "task:failed"\ndo = { drain = "No" }', /^line 6 .*does nothing/],
  ['on = "task:failed"\ndo = { drain = true }', /^line 6 .*role submitter/],
  ['on = "task:failed"\ndo = { run = "true" }', /^line 4 .*repeats the rule rule-1/],
  ['on = "task:failed"\nremote.lend = true', /^line 6 .*settings belong above/],
])('the second rule %j is refused with its line', (lines, error) => {
  expect(() => rulesOf(`${GOOD}[[reaction]]\n${lines}`, 'submitter')).toThrow(error)
})

test.each([
  'url = "localhost/SECRET"',
  'url = http://localhost/SECRET',
  'topic = SECRET',
  'url = "http://localhost"\ntopic = "SECRET!"',
  'token = "SECRET"',
])('the error for %j does not repeat the secret', (lines) => {
  writeFileSync(path, `[[notify]]\ntype = "ntfy"\n${lines}`)
  expect(() => readRules(readConfigFile(folder, FEATURES), 'admin')).toThrow(/^(?!.*SECRET).*line [34]/s)
})

test.each([
  ['task:schedule_ended', 'failure', ['write completed or failed']],
  ['task:failed', 'worker_lots', ['write worker_lost']],
  ['task:failed', 'worker_*', []],
  ['admin:order_accepted', 'quarantined', []],
])('a rule on %s with the reason %s gets the warnings %j', (type, reason, words) => {
  const { rules } = rulesOf(`[[reaction]]\non = "${type}"\nreason = "${reason}"\ndo.speak = "say"\n`)
  expect(rules.flatMap(listUnknownReasonWarnings)).toEqual(words.map((word) => expect.stringContaining(word)))
})
