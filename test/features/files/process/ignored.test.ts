/** Our reading of `.gitignore` against that of git itself, on random folders and patterns. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { scanFolder } from '../../../../src/features/files/process/scan/scan.ts'

interface Tree {
  readonly files: readonly string[]
  readonly folders: Readonly<Record<string, Tree>>
  /** The text of its `.gitignore`. */
  readonly ignored: string | undefined
}

/** No settings of the person who runs the test count. */
const env = { PATH: process.env['PATH'], GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' }
let folder: string

const git = (args: readonly string[], input = ''): string => {
  const { stdout, stderr, status } = spawnSync('git', args, { cwd: folder, env, input, encoding: 'utf8' })
  // `check-ignore` ends with 1 if no path is ignored.
  if (status !== 0 && status !== 1) expect.fail(stderr)
  return stdout
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-ignored-'))
  git(['init', '--quiet', '--template='])
  mkdirSync(join(folder, '.git/info'))
})

afterAll(() => rmSync(folder, { recursive: true }))

const NAMES = [
  'a',
  'b',
  'ab',
  'A',
  'foo',
  'foobar',
  'a.c',
  'b.c',
  'a-b',
  'x y',
  'a ',
  'é',
  '!a',
  '#a',
  '[a]',
  'a*',
]
const PIECES = [
  ...['a', 'b', 'foo', 'bar', '.c', 'é', '-', ' ', '!', '#', '/', '/', '/', '*', '*', '**', '***', '?'],
  ...[
    '[ab]',
    '[!a]',
    '[^b]',
    '[]a]',
    '[a-c]',
    '[c-a]',
    '[a-]',
    '[[:alpha:]]',
    '[[:upper:]-]',
    '[[:no:]]',
    '[/]',
  ],
  ...['[', ']', '\\', '\\*', '\\/', '\\ ', '\t'],
]
const name = fc.constantFrom(...NAMES)
const line = fc.oneof(
  fc.array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 6 }).map((pieces) => pieces.join('')),
  // Patterns that match something more often than not.
  fc
    .tuple(fc.constantFrom('', '', '!', '/', '**/', 'a/', '*/'), name, fc.constantFrom('', '/', '/*', '/**'))
    .map((parts) => parts.join('')),
)
const ignored = fc
  .array(line, { minLength: 1, maxLength: 4 })
  .chain((lines) => fc.constantFrom(lines.join('\n'), lines.join('\r\n')))
const treeOf = (levels: number): fc.Arbitrary<Tree> =>
  fc.record({
    files: fc.uniqueArray(name, { maxLength: 5 }),
    folders: levels === 0 ? fc.constant({}) : fc.dictionary(name, treeOf(levels - 1), { maxKeys: 3 }),
    ignored: fc.option(ignored, { nil: undefined }),
  })

/** Returns all paths of the tree. */
function write({ files, folders, ignored }: Tree, prefix = ''): string[] {
  const loose = files.filter((file) => !(file in folders))
  for (const file of loose) writeFileSync(join(folder, prefix, file), '')
  if (ignored !== undefined) writeFileSync(join(folder, prefix, '.gitignore'), ignored)
  return [
    ...loose.map((file) => prefix + file),
    ...(ignored === undefined ? [] : [`${prefix}.gitignore`]),
    ...Object.entries(folders).flatMap(([name, inside]) => {
      mkdirSync(join(folder, prefix, name))
      return [prefix + name, ...write(inside, `${prefix}${name}/`)]
    }),
  ]
}

test('a folder goes along without exactly what git ignores, except empty folders', async () => {
  await fc.assert(
    fc.property(treeOf(2), ignored, (tree, excluded) => {
      for (const name of readdirSync(folder))
        if (name !== '.git') rmSync(join(folder, name), { recursive: true })
      writeFileSync(join(folder, '.git/info/exclude'), excluded)
      const paths = write(tree)
      const ignoredPaths = new Set(git(['check-ignore', '-z', '--stdin'], paths.join('\0')).split('\0'))
      const isEmptyFolder = (path: string) =>
        statSync(join(folder, path)).isDirectory() && readdirSync(join(folder, path)).length === 0
      const { entries } = scanFolder(folder, [])
      expect(entries.map(({ path }) => path).sort()).toEqual(
        paths.filter((path) => !ignoredPaths.has(isEmptyFolder(path) ? dirname(path) : path)).sort(),
      )
    }),
    { numRuns: 100 },
  )
})
