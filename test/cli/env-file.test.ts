import { expect, test } from 'vitest'
import { parseEnvFile } from '../../src/cli/env-file.ts'

const read = (text: string) => Object.fromEntries(parseEnvFile('.env', text))

test.each([
  ['A=b=c==', 'b=c=='],
  ['  export  A = b c  ', 'b c'],
  ['A=b#c # comment', 'b#c'],
  ['A= # comment', ''],
  ['A="b # c" # comment', 'b # c'],
  ["A='$B \\n \"'", '$B \\n "'],
  ['A="\\$B \\" \\\\ \\d"', '$B " \\ \\d'],
  ['A="one\\ntwo"', 'one\ntwo'],
  ['A="one\r\n# two\r\n"\r\n', 'one\n# two\n'],
  ['A=C:\\new\\table', 'C:\\new\\table'],
  ['A={"key": "it\'s"}', '{"key": "it\'s"}'],
  ['A=5$', '5$'],
  ['A=1\r\r\n\uFEFFA=2\r', '2'],
])('%j gives A the value %j', (text, value) => expect(read(text)).toEqual({ A: value }))

test.each([
  ['hunter2', 'does not have the form NAME=VALUE'],
  ['A: hunter2', 'does not have the form NAME=VALUE'],
  ['my.key=hunter2', 'a name that a shell does not accept'],
  ['export A=1 B=hunter2', 'sets two variables'],
  ['A="hunter2', 'has no closing quote'],
  ['A="hunter2\nB="x"', 'has a quote that is not closed'],
  ["A='hunter'2", 'text after the closing quote'],
  ['A=“hunter2”', 'quotes other than'],
  ['A=$hunter2', 'single quotes'],
  ['A="$(hunter2)"', 'single quotes'],
])('%j is refused with the number of its line, and without its text', (line, flaw) => {
  const attempt = () => read(`# keys\r\nKEY='one\r\ntwo'\r\n\r\n${line}\r\n`)
  expect(attempt).toThrow(new RegExp(`^line 5 of .env .*${flaw}`))
  expect(attempt).not.toThrow(/hunter/)
})
