import {
  cpSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { collectResults } from '../../../../src/features/files/process/copies/changes.ts'
import { placeDownloadedResults } from '../../../../src/features/files/process/placing/placement.ts'
import { scanFolder } from '../../../../src/features/files/process/scan/scan.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'

let space: string
let rounds = 0

beforeAll(() => {
  space = mkdtempSync(join(tmpdir(), 'populi-trip-'))
})
afterAll(() => rmSync(space, { recursive: true }))

/** A path that contains another one makes a folder of what was a file, and the other way round. */
const path = fc.constantFrom('a', 'a/b', 'a/b/c', 'd', 'd/e', 'f')
const step = fc.oneof(
  fc.record({ kind: fc.constant('write'), path, text: fc.constantFrom('', '1', '12', '2') }),
  fc.record({ kind: fc.constant('link'), path, text: fc.constantFrom('f', './d') }),
  fc.record({ kind: fc.constant('delete'), path, text: fc.constant('') }),
)
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never

function follow(folder: string, steps: readonly Step[]): void {
  for (const { kind, path, text } of steps) {
    const names = path.split('/')
    for (const [depth] of names.slice(1).entries()) {
      const above = join(folder, ...names.slice(0, depth + 1))
      if (lstatSync(above, { throwIfNoEntry: false })?.isDirectory() === true) continue
      rmSync(above, { force: true })
      mkdirSync(above)
    }
    rmSync(join(folder, path), { recursive: true, force: true })
    if (kind === 'write') writeFileSync(join(folder, path), text)
    if (kind === 'link') symlinkSync(text, join(folder, path))
  }
}

/** All files and links with their content. */
const contentOf = (folder: string): readonly (readonly [string, string])[] =>
  walk(folder).flatMap((entry) => {
    if (entry.kind === 'folder') return []
    return [
      [
        entry.path,
        entry.kind === 'link' ? `-> ${entry.target}` : readFileSync(join(folder, entry.path), 'utf8'),
      ],
    ]
  })

test('a folder that nobody changed meanwhile becomes as the command has left its copy', async () => {
  const steps = fc.array(step, { maxLength: 8 })
  await fc.assert(
    // An empty folder would keep its name.
    fc.property(
      steps.map((all) => all.filter(({ kind }) => kind !== 'delete')),
      steps,
      (first, command) => {
        const at = join(space, `${rounds++}`)
        const [folder, copy, held, staging] = ['home', 'work', 'held', 'staging'].map((name) =>
          join(at, name),
        ) as [string, string, string, string]
        mkdirSync(folder, { recursive: true })
        follow(folder, first)
        const { entries } = scanFolder(folder, [])
        cpSync(folder, copy, { recursive: true, verbatimSymlinks: true })
        const placed = new Map(
          entries.flatMap(({ kind, path }) =>
            kind === 'folder' ? [] : [[path, lstatSync(join(copy, path))]],
          ),
        )
        follow(copy, command)
        const wanted = contentOf(copy)
        const results = collectResults(copy, placed, held)
        cpSync(held, staging, { recursive: true, verbatimSymlinks: true })
        // No file is fresh, because nobody changes it any more.
        const sent = new Map(entries.map((entry) => [entry.path, { ...entry, isFresh: false }]))
        const home = placeDownloadedResults({
          folder,
          staging,
          sent,
          ...results,
          deletes: true,
          label: 'attic-98',
        })
        expect(contentOf(folder)).toEqual(wanted)
        expect(home).toMatchObject({ beside: [], stayed: [] })
      },
    ),
    { numRuns: 80 },
  )
})
