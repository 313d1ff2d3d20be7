/** Random series of edits and commands, once in a plain folder and once through two workers (promise P11). */
import {
  appendFileSync,
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { Random } from '../../../../src/base/index.ts'
import { type Begun, Household, type Worker } from './household.ts'

const SEEDS = Array.from({ length: Number(process.env['SEEDS'] ?? 6) }, (_, at) => at + 1)
const STEPS = 12
const GITIGNORE = 'runs/\n*.log\n'
const PLAIN = ['a', 'b', 'src', 'src/c', 'src/deep/d']
const IGNORED = ['x.log', 'src/y.log', 'runs/1/loss', 'runs/1', 'runs/last']
const ALL = [...PLAIN, ...IGNORED]

type Edit = (folder: string) => void

const pick = <Item>(random: Random, items: readonly Item[]): Item =>
  items[random.integer(0, items.length - 1)] as Item
const statOf = (path: string) => {
  try {
    return lstatSync(path)
  } catch {
    return undefined
  }
}

/** Files and links with their content. */
function contentOf(folder: string, prefix = ''): Record<string, string> {
  const found: Record<string, string> = {}
  for (const name of readdirSync(join(folder, prefix)).sort()) {
    const [path, location] = [prefix + name, join(folder, prefix, name)]
    const stats = lstatSync(location)
    if (stats.isDirectory()) Object.assign(found, contentOf(folder, `${path}/`))
    else if (stats.isSymbolicLink()) found[path] = `link ${readlinkSync(location)}`
    else
      found[path] =
        `${stats.mode & 0o100 ? 'x' : '-'}${stats.mode & 0o077 ? 'r' : '-'} ${readFileSync(location)}`
  }
  return found
}

/** Whether the path is a file that no link leads to. */
const isFile = (folder: string, path: string): boolean => /^[x-]/.test(contentOf(folder)[path] ?? '')

function makeWay(folder: string, path: string): string {
  for (let at = dirname(path); at !== '.'; at = dirname(at))
    if (contentOf(folder)[at] !== undefined) rmSync(join(folder, at))
  mkdirSync(join(folder, dirname(path)), { recursive: true })
  rmSync(join(folder, path), { recursive: true, force: true })
  return join(folder, path)
}

/** Every text occurs once, and all have the same length, so that no size tells them apart. */
function editOf(random: Random, paths: readonly string[]): Edit {
  const [path, other] = [pick(random, paths), pick(random, paths)]
  const text = `${random.integer(1e8, 1e9 - 1)}\n`
  const create = (folder: string): void => writeFileSync(makeWay(folder, path), text)
  const change =
    (edit: (location: string, folder: string) => void): Edit =>
    (folder) =>
      isFile(folder, path) ? edit(join(folder, path), folder) : create(folder)
  return pick<Edit>(random, [
    change((location) => writeFileSync(location, text)),
    change((location) => appendFileSync(location, text)),
    change((location) => appendFileSync(location, text)),
    change((location) => truncateSync(location, 10)),
    change((location) => chmodSync(location, lstatSync(location).mode ^ 0o100)),
    change((location) => chmodSync(location, lstatSync(location).mode & 0o700)),
    change((location, folder) => {
      renameSync(location, join(folder, 'moving'))
      renameSync(join(folder, 'moving'), makeWay(folder, other))
    }),
    (folder) => symlinkSync(text.trim(), makeWay(folder, path)),
    (folder) => void (statOf(join(folder, path)) && rmSync(join(folder, path), { recursive: true })),
  ])
}

function editsOf(random: Random, paths: readonly string[]): Edit {
  const edits = Array.from({ length: random.integer(1, 4) }, () => editOf(random, paths))
  return (folder) => {
    for (const edit of edits) edit(folder)
  }
}

const workerOf = (random: Random): Worker => pick(random, ['attic', 'attic', 'nas'])

/** A file that is private at home stays so when a result replaces it. */
const withoutPrivacy = (content: Record<string, string>) =>
  Object.fromEntries(Object.entries(content).map(([path, text]) => [path, text.replace(/^([x-])[r-]/, '$1')]))

test.each(SEEDS)('seed %i: each command sees, and leaves, the folder that it would at home', async (seed) => {
  const random = new Random(seed)
  const mesh = new Household()
  const plain = join(mesh.root, 'plain')
  mkdirSync(plain)
  for (const folder of [plain, mesh.folder]) writeFileSync(join(folder, '.gitignore'), GITIGNORE)
  for (let step = 0; step < STEPS; step++) {
    const edit = random.float() < 0.5 ? editsOf(random, PLAIN) : () => undefined
    for (const folder of [plain, mesh.folder]) edit(folder)
    const begun = await mesh.begin(workerOf(random), await mesh.submit())
    expect(withoutPrivacy(contentOf(begun.folder)), `before ${step}`).toEqual(
      withoutPrivacy(contentOf(plain)),
    )
    const command = editsOf(random, ALL)
    for (const folder of [plain, begun.folder]) command(folder)
    await mesh.end(begun)
    await mesh.fetch(begun, { deletes: true, isReleased: random.float() < 0.8 })
    const [home, expected] = [contentOf(mesh.folder), contentOf(plain)]
    expect(withoutPrivacy(home), `after ${step}`).toEqual(withoutPrivacy(expected))
    for (const [path, text] of Object.entries(expected)) if (text[1] === '-') expect(home[path]).toBe(text)
  }
})

test.each(SEEDS)(
  'seed %i: members see the results before them, whatever failed ones leave and the user edits',
  async (seed) => {
    const random = new Random(seed)
    const mesh = new Household()
    const plain = join(mesh.root, 'plain')
    mkdirSync(plain)
    const first = editsOf(random, ALL)
    for (const folder of [plain, mesh.folder]) first(folder)
    const { task: partOf } = await mesh.submit()
    for (let step = 0; step < 2 * STEPS; step++) {
      editOf(random, ALL)(mesh.folder)
      const begun = await mesh.begin(workerOf(random), { task: `${100 + step}`, partOf })
      expect(withoutPrivacy(contentOf(begun.folder)), `before ${step}`).toEqual(
        withoutPrivacy(contentOf(plain)),
      )
      const [command, fails] = [editsOf(random, ALL), random.float() < 0.3]
      for (const folder of fails ? [begun.folder] : [plain, begun.folder]) command(folder)
      if (random.float() < 0.15) mesh.restart(pick(random, ['desk', begun.worker] as const))
      await mesh.end(begun)
      if (!fails) await mesh.fetch(begun, { deletes: true, isReleased: random.float() < 0.8 })
    }
  },
)

const textsOf = (content: Record<string, string>): string[] =>
  Object.values(content).map((text) => text.replace(/^[x-][r-] /, ''))

interface Open {
  readonly begun: Begun
  readonly seen: Record<string, string>
  readonly left: Record<string, string>
  isRunning: boolean
}

test.each(SEEDS)(
  'seed %i: with edits meanwhile, commands side by side and reboots, nothing is lost',
  async (seed) => {
    const random = new Random(seed)
    const mesh = new Household()
    writeFileSync(join(mesh.folder, '.gitignore'), GITIGNORE)
    const open: Open[] = []
    const fetch = async ({ begun, seen, left, isRunning }: Open): Promise<void> => {
      if (isRunning) await mesh.end(begun)
      const before = contentOf(mesh.folder)
      await mesh.fetch(begun, { deletes: random.float() < 0.5, isReleased: random.float() < 0.8 })
      const displaced = join(mesh.root, 'desk/displaced')
      const after = [mesh.folder, displaced].filter(existsSync).flatMap((one) => textsOf(contentOf(one)))
      const differing = (from: Record<string, string>): string[] =>
        Object.keys(from).flatMap((path) => {
          const [now = '', old] = textsOf({
            now: from[path] ?? '',
            ...(path in seen && { old: seen[path] ?? '' }),
          })
          return now === old ? [] : [now]
        })
      for (const text of differing(left))
        expect(
          after.some((one) => text.split('\n').every((line) => one.includes(line))),
          `${text} of ${begun.task}`,
        ).toBe(true)
      for (const text of differing(before))
        expect(
          after.some((one) => one.startsWith(text)),
          `${text} before ${begun.task}`,
        ).toBe(true)
    }
    for (let step = 0; step < STEPS; step++) {
      editsOf(random, ALL)(mesh.folder)
      const sent = await mesh.submit()
      if (random.float() < 0.3) editsOf(random, ALL)(mesh.folder)
      const begun = await mesh.begin(workerOf(random), sent)
      const seen = contentOf(begun.folder)
      editsOf(random, ALL)(begun.folder)
      const left = contentOf(begun.folder)
      // A worker forgets an interrupted command that has made nothing.
      writeFileSync(join(begun.folder, `made-${step}`), '')
      open.push({ begun, seen, left, isRunning: true })
      if (random.float() < 0.25) {
        await mesh.reboot(begun.worker)
        for (const one of open) one.isRunning &&= one.begun.worker !== begun.worker
      }
      while (open.length > 0 && random.float() < 0.55)
        await fetch(open.splice(random.integer(0, open.length - 1), 1)[0] as Open)
    }
    for (const one of open) await fetch(one)
  },
)
