// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of env files.
import { expect, test } from 'vitest'
import { parseEnvFile } from '../../src/cli/env-file.ts'
import { decodeText } from '../../src/node/text-files/text-file.ts'

const shell = { S: 'shell', KEY: 'other', EMPTY: '' }
const read = (text: string, warnings: string[] = []) =>
  Object.fromEntries(parseEnvFile('.env', text, { shell, warn: (one) => warnings.push(one) }))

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
  ["A='it\\'s'", "it's"],
  ["A='C:\\data\\' # it's", 'C:\\data\\'],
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
  ['A="C:\\temp\\hunter2"', 'has a Windows path'],
  ['A=${U-hunter2}', 'not all programs'],
  ['A=${U:-${S}}', 'not all programs'],
  ['A=$${S}', 'not all programs'],
  ['A=${EMPTY:-hunter2}', 'an empty variable'],
  ['A=${KEY}', 'another in this shell'],
  ['A=$hunter2', 'single quotes'],
  ['A="$(hunter2)"', 'single quotes'],
])('%j is refused with the number of its line, and without its text', (line, flaw) => {
  const attempt = () => read(`# keys\r\nKEY='one\r\ntwo'\r\n\r\n${line}\r\n`)
  expect(attempt).toThrow(new RegExp(`^line 5 of .env .*${flaw}`))
  expect(attempt).not.toThrow(/hunter/)
})

// A value without a warning is what both python-dotenv 1.2.5 and Compose 5.5.1 gave.
test.each([
  ['${B}/x', '/data/x', 0],
  ['"${S}/x"', 'shell/x', 0],
  ['${B:-d}', '/data', 0],
  ['${U:-a}-${U:-b}', 'a-b', 0],
  ['${U:-}', '', 0],
  ['"${Q}"', '$B\\n', 0],
  ['\\${B}', '\\/data', 0],
  ['"\\\\${B}"', '\\/data', 0],
  ['${U}', '', 1],
  ["'${B}'", '${B}', 1],
  ['"\\${B}"', '${B}', 1],
  ['"C:\\\\temp\\\\new"', 'C:\\temp\\new', 0],
  ['"C:\\data"', 'C:\\data', 0],
  ['"KEY\\nabc\\r\\nEND"', 'KEY\nabc\r\nEND', 0],
  ['"data\\train"', 'data\train', 1],
  ['".\\new"', '.\new', 1],
  ['"my\\models\\new"', 'my\\models\new', 1],
  ['a$$', 'a$$', 1],
])('A=%s gives %j and %d warnings', (text, value, count) => {
  const warnings: string[] = []
  expect(read(`B=/data\nQ='$B\\n'\nexport A=${text}\nC=1`, warnings)['A']).toBe(value)
  expect(warnings).toHaveLength(count)
})

test('a value that doubles on each line is refused', () => {
  expect(() => read(`A=x\n${'A=${A}${A}\n'.repeat(40)}`)).toThrow('expands to more than')
})

test.each(['', '\uFEFF'])('a line in UTF-16 after UTF-8 and %j is named', (mark) => {
  const bytes = Buffer.concat([Buffer.from('ENV=production\n'), Buffer.from(`${mark}B=2\r\n`, 'utf16le')])
  expect(() => decodeText('.env', bytes)).toThrow('line 2 looks like UTF-16')
})
