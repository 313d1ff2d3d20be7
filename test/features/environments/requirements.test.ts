// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of requirements files.
/** Requirements files in the forms and encodings that pip takes, with pip itself as the oracle. */

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { PYTHON } from '../../../bootstrap/python/environment.ts'
import { expandUrlVariables } from '../../../src/base/index.ts'
import { readRequirements } from '../../../src/features/environments/cli/indexes.ts'

const VARIABLES = { WHOLE: 'https://whole.example/simple', PART: 'part' }
const ASK_PIP = `import json, sys
from pip._internal.commands import create_command
from pip._internal.req.req_file import parse_requirements
command = create_command('download', isolated=True)
with command.main_context():
    session = command.get_default_session(command.parse_args([])[0])
    for path in sys.argv[1:]:
        finder = command._build_package_finder(command.parse_args(['-i', 'unset'])[0], session)
        list(parse_requirements(path, session, finder))
        print(json.dumps([[url for url in finder.index_urls if url != 'unset'], finder.find_links]))`

const url = fc
  .tuple(
    fc.nat(99),
    fc.constantFrom('/simple', '/a,b/', '/x?k=v&l=w', '/a#b', '/${PART}/simple', '/${UNSET}/', ':8080'),
  )
  .map(([number, rest]) => `https://h${number}.example${rest}`)
const value = fc
  .tuple(fc.oneof({ arbitrary: url, weight: 8 }, fc.constant('${WHOLE}')), fc.constantFrom('', '', '"', "'"))
  .map(([text, quote]) => quote + text + quote)
const NAMES = [
  ...[
    '-i ',
    '-i',
    '--index-url ',
    '--index-url=',
    '--index-url\t',
    '--index ',
    '--pypi-url=',
    '--index-url \\\n  ',
  ],
  ...[
    '--extra-index-url ',
    '--extra-index-url=',
    '--extra-index ',
    '--extra-index-url   ',
    '--extra-\\\nindex-url ',
  ],
  ...['-f ', '-f', '--find-links ', '--find-links='],
]
const option = fc.oneof(
  { arbitrary: fc.tuple(fc.constantFrom(...NAMES), value).map((parts) => parts.join('')), weight: 12 },
  {
    arbitrary: fc.constantFrom(
      '--trusted-host h1.example',
      '--pre',
      '--only-binary :all:',
      '--prefer-binary',
    ),
    weight: 4,
  },
  fc.constant('--no-index'),
)
const options = fc.array(option, { minLength: 1, maxLength: 3 }).map((all) => all.join(' '))
const line = (includes: readonly string[]) =>
  fc
    .tuple(
      fc.constantFrom('', '', '  ', '\t'),
      fc.oneof(
        { arbitrary: options, weight: 5 },
        options.map((text) => `flask==3 ${text}`),
        options.map((text) => `-e ./mine ${text}`),
        url.map((text) => `# -i ${text}`),
        fc.constantFrom(
          '',
          '# café \\',
          "numpy; python_version < '4'",
          'six \\\n  --hash=sha256:00',
          ...includes,
        ),
      ),
      fc.constantFrom('', '', ' ', ' # -i https://no.example'),
    )
    .map((parts) => parts.join(''))

function encodeUtf32(text: string): Buffer {
  return Buffer.from(Uint32Array.from(Array.from(`\uFEFF${text}`, (one) => one.codePointAt(0) ?? 0)).buffer)
}
const ENCODINGS = {
  'UTF-8': (text: string) => Buffer.from(text),
  'UTF-8 with a mark': (text: string) => Buffer.from(`\uFEFF${text}`),
  'UTF-16LE': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'UTF-16BE': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16(),
  'UTF-32LE': encodeUtf32,
  'UTF-32BE': (text: string) => encodeUtf32(text).swap32(),
  'Windows-1252': (text: string) => Buffer.from(`# -*- coding: cp1252 -*-\n${text}`, 'latin1'),
}
const file = (includes: readonly string[]) =>
  fc.record({
    lines: fc.array(line(includes), { minLength: 2, maxLength: 6 }),
    end: fc.constantFrom('\n', '\r\n', '\r'),
    encoding: fc.constantFrom(...(Object.keys(ENCODINGS) as (keyof typeof ENCODINGS)[])),
  })

test.runIf(existsSync(PYTHON))(
  '300 drawn pairs of requirements files have the indexes that pip finds in them',
  async () => {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'populi-requirements-')))
    onTestFinished(() => rmSync(root, { recursive: true }))
    const includes = [
      '-r sub/more.txt',
      '-rsub/more.txt',
      '--requirement="sub/more.txt" -i https://no.example',
      '-c sub/more.txt',
    ]
    const drawn = await fc.sample(fc.tuple(file(includes), file(['-f wheels'])), {
      numRuns: 300,
    })
    const paths = drawn.map((pair, at) => {
      mkdirSync(join(root, `${at}/sub/wheels`), { recursive: true })
      const names = ['requirements.txt', 'sub/more.txt'].map((name) => join(root, `${at}`, name))
      for (const [which, { lines, end, encoding }] of pair.entries())
        writeFileSync(names[which] as string, ENCODINGS[encoding](lines.join('\n').replaceAll('\n', end)))
      return names[0] as string
    })
    const env = { PATH: process.env['PATH'], PIP_CONFIG_FILE: '/dev/null', ...VARIABLES }
    const ofPip = execFileSync(PYTHON, ['-c', ASK_PIP, ...paths], { env, encoding: 'utf8' })
      .trim()
      .split('\n')
    for (const [at, path] of paths.entries()) {
      const found = readRequirements(
        { env, given: [], warn: (notices) => expect(notices).toEqual([]) },
        path,
        false,
      )
      const list = (isLinks: boolean) =>
        found.flatMap(({ kind, url }) => ((kind === 'links') === isLinks ? expandUrlVariables(url, env) : []))
      expect([list(false), list(true)], JSON.stringify(drawn[at])).toEqual(JSON.parse(ofPip[at] as string))
    }
    expect(new Set(ofPip).size).toBeGreaterThan(150)
  },
)
