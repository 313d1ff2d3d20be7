import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { UV } from '../../../bootstrap/python/environment.ts'
import { listUvCalls, UV_OPTIONS_WITH_VALUE } from '../../../src/features/environments/core/uv-calls.ts'

const PLAIN = { isSync: false, folders: [], choices: [], program: 'a.py', usesLock: true, isVague: false }

test.each([
  ['uv run a.py --group x --with torch', {}],
  ['uv -q run --frozen -- a.py', { flags: ['--frozen'] }],
  ['uv run --extra gpu --group=a --no-dev a.py', { choices: ['--extra=gpu', '--group=a', '--no-dev'] }],
  ['uv run --project pk/a --directory b a.py', { folders: ['b', 'pk/a'] }],
  ['uv run --with rich a.py', {}],
  ['uv run --with rich,torch==2.7.1 a.py', { usesLock: false }],
  ['uv run --no-project a.py', { usesLock: false }],
  ['uv run --extra {x} a.py', { isVague: true }],
  ['uv run --python 3.12 a.py', { isVague: true }],
  ['uv run --link-mode copy --extra cu126 a.py', { choices: ['--extra=cu126'] }],
  ['uv --cache-dir c run --index-strategy first-index a.py', { isVague: true }],
  ['uv run -qqw rich -wtorch a.py', { usesLock: false }],
  ['uv run --with-requirements r.txt a.py', { usesLock: false }],
  ['uv sync', { isSync: true, program: undefined }],
])('%s, typed or in a script', (text, differences) => {
  const expected = [{ ...PLAIN, flags: [], ...differences }]
  expect(listUvCalls(text.split(' '), [])).toEqual(expected)
  expect(listUvCalls(['make'], [`all:\n\t@${text}\n`])).toEqual(expected)
})

test.runIf(existsSync(UV))("the options that take a value are those of uv's own reference", () => {
  const ask = (...words: string[]): string => execFileSync(UV, words, { encoding: 'utf8' })
  const help = ask('help', 'run') + ask('help', 'sync')
  // Only the completions have the hidden ones.
  const completions = ask('generate-shell-completion', 'fish')
  const options = [
    ...help.matchAll(/^ {2,6}(?:-(\w), )?--([\w-]+) </gm),
    ...completions.matchAll(/subcommand (?:run|sync)" (?:-s (\w) )?-l ([\w-]+)(?: -d '.*?')? -r\b/g),
  ].flatMap(([, short, long]) => [...(short ? [`-${short}`] : []), `--${long}`])
  // It takes one only after `uv sync`, which has no program.
  expect(new Set([...UV_OPTIONS_WITH_VALUE, '--script'])).toEqual(new Set(options))
})

test('a script changes its folder, and other commands of uv are no calls', () => {
  const script = 'cd "$(dirname $0)"; uv pip list\ncd pk/a && LR=1 uv run \\\n a.py | tee log'
  expect(listUvCalls(['sh', '-c', script], [])).toMatchObject([{ ...PLAIN, folders: ['pk/a'] }])
})
