/** A folder of the user, and the check that each of its files is an allowed version. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { Random } from '../../../src/base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../src/os/index.ts'
import type { Plan } from './plan.ts'

/** Contents by path. No version contains a NUL. */
export type Files = ReadonlyMap<string, string>

const NAMED_FILES_MAX = 4

export const drawText = (random: Random, bytes: number): string =>
  createHash('shake256', { outputLength: Math.ceil(0.75 * bytes) })
    .update(`${random.nextUint32()}`)
    .digest('base64')

export function drawInputs(random: Random, { smallFiles, largeBytes }: Plan): Files {
  const files = new Map([['in/large', drawText(random, largeBytes)]])
  for (let at = 0; at < smallFiles; at++) files.set(`in/${at}`, drawText(random, random.integer(1, 6000)))
  return files
}

export class UserFolder {
  readonly path: string
  /** What the user has saved, or has been told to have. */
  readonly files = new Map<string, string>()

  constructor(path: string) {
    this.path = path
    makeFolderSync(path)
  }

  /** Syncs only these files, because a sync of the whole disk would do the node's work. */
  save(files: Iterable<readonly [string, string]>): void {
    const written: string[] = []
    for (const [name, content] of files) {
      const path = join(this.path, name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, content)
      written.push(path)
      this.files.set(name, content)
    }
    for (const path of new Set([...written, ...written.map(dirname), this.path])) syncPathSync(path)
  }

  read(name: string): string | undefined {
    const path = join(this.path, name)
    return existsSync(path) ? readFileSync(path, 'latin1') : undefined
  }

  /** Each file is as before, or as in one of the changes. */
  expectOldOrNew(when: string, ...changes: readonly Files[]): void {
    this.expectOneOf(when, [this.files, ...changes.map((change) => new Map([...this.files, ...change]))])
  }

  /** Each file is as in one of the changes, and has to stay so. */
  expectNew(when: string, ...changes: readonly Files[]): void {
    this.expectOneOf(
      when,
      changes.map((change) => new Map([...this.files, ...change])),
    )
    for (const name of changes[0]?.keys() ?? []) this.files.set(name, this.read(name) ?? '')
  }

  expectNothingElse(): void {
    const others = readdirSync(this.path, { recursive: true, withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map(({ parentPath, name }) => relative(this.path, join(parentPath, name)))
      .filter((name) => !this.files.has(name))
    assert(others.length === 0, `other files are left: ${abridge(others)}`)
  }

  private expectOneOf(when: string, versions: readonly Files[]): void {
    const wrong = [...new Set(versions.flatMap((files) => [...files.keys()]))].flatMap((name) => {
      const found = this.read(name)
      return versions.some((files) => files.get(name) === found)
        ? []
        : [`${name} ${this.describe(name, found)}`]
    })
    assert(wrong.length === 0, `${when}: ${abridge(wrong)}`)
  }

  private describe(name: string, found: string | undefined): string {
    if (found === undefined) return 'is missing'
    if (found === '') return 'is empty'
    if (found.includes('\0')) return 'has NUL bytes'
    return found === this.files.get(name) ? 'is the old version' : 'has other content'
  }
}

function abridge(items: readonly string[]): string {
  const more = items.length - NAMED_FILES_MAX
  return `${items.slice(0, NAMED_FILES_MAX).join(', ')}${more > 0 ? `, and ${more} more` : ''}`
}
