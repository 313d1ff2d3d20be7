import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encode } from '../../../../src/base/index.ts'
import { decodeManifest, type Entry, encodeManifest } from '../../../../src/features/files/core/index.ts'

const stamps = { size: 3, mtimeMs: 1_700_000_000_123.5, ctimeMs: 1_700_000_000_124, ino: 2 ** 40 }
const file = (path: string): Entry => ({ kind: 'file', path, isExecutable: false, isFresh: false, ...stamps })
const folder = (path: string): Entry => ({ kind: 'folder', path })

const name = fc
  .string({ minLength: 1, maxLength: 8, unit: 'grapheme' })
  .filter((text) => !/[/\0]|^\.{1,2}$/.test(text))
const number = fc.double({ min: 0, max: 2 ** 53 - 1, noNaN: true })

/** A tree in the order of a walk. */
const tree: fc.Arbitrary<Entry[]> = fc.letrec<{ tree: Entry[]; node: Entry[] }>((tie) => ({
  tree: fc
    .uniqueArray(fc.tuple(name, tie('node')), { maxLength: 5, selector: ([text]) => text })
    .map((nodes) =>
      nodes
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([prefix, entries]) =>
          entries.map((entry) => ({
            ...entry,
            path: entry.path === '' ? prefix : `${prefix}/${entry.path}`,
          })),
        ),
    ),
  node: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc
      .record({
        isExecutable: fc.boolean(),
        isFresh: fc.boolean(),
        size: fc.nat(),
        mtimeMs: number,
        ctimeMs: number,
        ino: fc.nat(),
      })
      .map((entry): Entry[] => [{ kind: 'file', path: '', ...entry }]),
    name.map((target): Entry[] => [{ kind: 'link', path: '', target }]),
    tie('tree').map((inside): Entry[] => [folder(''), ...inside]),
  ),
})).tree

test('a manifest is read as it was written', async () => {
  await fc.assert(
    fc.property(tree, (entries) => {
      expect(decodeManifest(encodeManifest(entries))).toEqual(entries)
    }),
  )
})

describe('a manifest from another machine is refused', () => {
  test.each<[string, Entry[]]>([
    ['a path upwards', [file('..')]],
    ['a path that leads upwards inside a folder', [folder('a'), file('a/../../b')]],
    ['an absolute path', [file('/etc/passwd')]],
    ['an empty name', [folder('a'), file('a/')]],
    ['a file in a folder that is not in it', [file('a/b')]],
    ['a file in a symbolic link', [{ kind: 'link', path: 'a', target: 'b' }, file('a/b')]],
    ['a link to somewhere else', [{ kind: 'link', path: 'a', target: '/etc' }]],
    ['the same path twice', [file('a'), file('a')]],
    ['another order', [file('b'), file('a')]],
    ['a folder that is entered again', [folder('a'), file('b'), file('a/c')]],
    ['a negative size', [{ ...file('a'), size: -1 } as Entry]],
    ['a time that is no number', [{ ...file('a'), mtimeMs: Number.NaN } as Entry]],
  ])('with %s', (_, entries) => {
    expect(() => decodeManifest(encodeManifest(entries))).toThrow(/malformed manifest/)
  })

  test('with columns that do not fit together', () => {
    const numbers = new Uint8Array(8)
    const columns = { kinds: Uint8Array.of(0), texts: new TextEncoder().encode('a\0'), numbers }
    expect(() => decodeManifest(encode(columns))).toThrow(/malformed manifest/)
    expect(() => decodeManifest(encode({ ...columns, numbers: new Uint8Array(7) }))).toThrow(
      /malformed manifest/,
    )
    const bad = { ...columns, numbers: new Uint8Array(), texts: Uint8Array.of(0xff, 0) }
    expect(() => decodeManifest(encode(bad))).toThrow(/malformed manifest/)
  })
})
