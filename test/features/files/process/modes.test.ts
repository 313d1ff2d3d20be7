/** Permissions and times, compared with the same commands at home. */

import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import koffi from 'koffi'
import { expect, test } from 'vitest'
import { decodeManifest, encodeManifest } from '../../../../src/features/files/core/index.ts'
import { Household } from './household.ts'
import { temporaryFolder } from './support.ts'

const sh = (cwd: string, command: string) => execFileSync('sh', ['-ec', command], { cwd, encoding: 'utf8' })
/** Each path with its kind and mode, and whether it is old. */
const LIST = `find . -printf '%p %y %m ' \\( -mtime +7 -printf 'old\\n' -o -printf 'new\\n' \\) | sort`
const OLD = "touch -h -d '9 days ago'"

/** Waits for the file system's clock, which a real command's start outlasts. */
async function tick(copy: string): Promise<void> {
  const now = () => sh(join(copy, '..'), 'touch .populi; stat -c %z .populi')
  await expect.poll(now, { interval: 1 }).not.toBe(now())
}

const SETUP = `mkdir etc k; echo a >etc/a; echo b >own; echo c >locked; echo d >k/d; ln -s own link
  chmod 640 etc/a; chmod 750 etc; chmod 600 own; chmod 444 locked; chmod 750 .; ${OLD} link k`

test.each([
  ['nothing', 'true', 'true'],
  ['appends', 'echo x >>etc/a; echo x >>own', 'echo y >>etc/a'],
  ['chmod of files', 'chmod 644 own; chmod 600 etc/a', 'chmod 664 own'],
  ['chmod of folders', 'chmod 700 k; chmod 755 etc', 'chmod 2775 k'],
  ['new files and folders', 'mkdir -m 2770 n; cp -p locked etc/a n/; chmod 750 n/a', 'rm -f n/locked'],
  ['a rotation of read-only files', 'mv locked locked.1; echo e >locked; chmod 444 locked', 'rm -f locked.1'],
  ['chmod of the folder itself', 'true', 'chmod 700 .'],
  ['a deletion in a folder with a mode', 'rm etc/a', 'true'],
  ['the times of folders', `touch k; ${OLD} etc`, 'echo z >etc/t; rm etc/t'],
  ['the times of links', `touch -h link; ln -s k second; ${OLD} second`, `${OLD} link`],
])('as at home, also for a task that was waiting: %s', async (_, ...commands) => {
  const [mesh, home] = [new Household(), temporaryFolder()]
  for (const folder of [mesh.folder, home]) sh(folder, SETUP)
  const first = await mesh.submit()
  const second = await mesh.submit({ after: [[Number(first.task), Number(first.task)]] })
  for (const [at, task] of [first, second, undefined].entries()) {
    const begun = await mesh.begin('attic', task ?? (await mesh.submit()))
    expect(sh(begun.folder, LIST)).toBe(sh(home, LIST))
    await tick(begun.folder)
    for (const folder of [begun.folder, home]) sh(folder, commands[at] ?? 'true')
    await mesh.end(begun)
    await mesh.fetch(begun, { deletes: true })
    expect(sh(mesh.folder, LIST)).toBe(sh(home, LIST))
  }
})

test('what the user does meanwhile stays: a chmod, and the deletion of a folder that was only touched', async () => {
  const mesh = new Household()
  sh(mesh.folder, SETUP)
  const begun = await mesh.begin('attic', await mesh.submit())
  await tick(begun.folder)
  sh(begun.folder, 'echo x >>etc/a; touch k')
  sh(mesh.folder, 'chmod 600 etc/a; chmod 700 etc')
  rmSync(join(mesh.folder, 'k'), { recursive: true })
  const waiting = await mesh.submit()
  await mesh.end(begun)
  await mesh.fetch(begun)

  expect(readFileSync(join(mesh.folder, 'etc/a'), 'utf8')).toBe('a\nx\n')
  expect(sh(mesh.folder, 'stat -c %a etc etc/a')).toBe('700\n600\n')
  for (const folder of [mesh.folder, (await mesh.begin('nas', waiting)).folder])
    expect(existsSync(join(folder, 'k'))).toBe(false)
})

test.runIf(process.getuid?.() === 0)(
  'a replaced file keeps its owner and group, and a new one gets the group of a setgid folder',
  async () => {
    const mesh = new Household()
    sh(mesh.folder, 'mkdir -m 2775 shared; echo a >a; chown 1234:2345 a; chgrp 3456 shared')
    await mesh.run('attic', (copy) => sh(copy, 'echo b >>a; echo c >shared/c'))
    expect(sh(mesh.folder, 'stat -c %u:%g a shared/c')).toBe('1234:2345\n0:3456\n')
  },
)

test.runIf(process.platform === 'linux')(
  'a replaced or renamed file keeps its extended attributes',
  async ({ skip }) => {
    const library = koffi.load(null)
    const set = library.func('int setxattr(str, str, str, size_t, int)')
    const get = library.func('long getxattr(str, str, void *, size_t)')
    const mesh = new Household()
    const [path, value] = [join(mesh.folder, 'a'), Buffer.alloc(3)]
    sh(mesh.folder, 'echo a >a')
    skip(set(path, 'user.sum', 'abc', 3, 0) !== 0, 'this file system has none')
    await mesh.run('attic', (copy) => sh(copy, 'echo b >>a'))
    await mesh.run('attic', (copy) => sh(copy, 'mv a b'))
    get(join(mesh.folder, 'b'), 'user.sum', value, 3)
    expect([readFileSync(join(mesh.folder, 'b'), 'utf8'), String(value)]).toEqual(['a\nb\n', 'abc'])
  },
)

test('named pipes and unreadable results are named', async () => {
  const { held } = await new Household().run('attic', (copy) => sh(copy, 'mkfifo p; touch a; chmod 000 a'))
  expect(held.stays).toEqual([
    { path: 'a', because: 'mode' },
    { path: 'p', because: 'pipe' },
  ])
})

test('a chmod between two submissions reaches the second task, although the first changes that file', async () => {
  const mesh = new Household()
  sh(mesh.folder, 'echo 1 >s')
  const first = await mesh.begin('attic', await mesh.submit())
  sh(mesh.folder, 'chmod 750 s')
  const second = await mesh.submit({ after: [[1, 1]] })
  sh(first.folder, 'echo 2 >>s')
  await mesh.end(first)
  await mesh.fetch(first)
  expect(sh((await mesh.begin('attic', second)).folder, 'cat s; stat -c %a s')).toBe('1\n2\n750\n')
})

test('an ignored copy of a result gets a warning', async () => {
  const mesh = new Household()
  sh(mesh.folder, 'echo "*.pt" >.gitignore')
  const { begun } = await mesh.run('attic', (copy) => sh(copy, 'echo trained >last.pt'))
  await tick(begun.folder)
  sh(mesh.folder, 'cp last.pt best.pt')
  expect((await mesh.submit()).warnings).toEqual([expect.stringMatching(/since the last task.*: best.pt;/)])
})

test('a cache that a command leaves in a folder is no result', async () => {
  const mesh = new Household()
  sh(mesh.folder, SETUP)
  const begun = await mesh.begin('attic', await mesh.submit())
  await tick(begun.folder)
  sh(begun.folder, 'mkdir k/__pycache__; echo x >k/__pycache__/d.pyc')
  expect(await mesh.end(begun)).toEqual({ files: 0, bytes: 0, deleted: [] })
})

test('another machine cannot set setuid', () => {
  const file = {
    kind: 'file',
    path: 'a',
    isExecutable: true,
    isFresh: false,
    size: 1,
    mtimeMs: 1,
    ctimeMs: 1,
    ino: 1,
  } as const
  const manifest = encodeManifest([
    { ...file, mode: 0o6750 },
    { kind: 'link', path: 'b', target: 'a', mtimeMs: 5 },
  ])

  expect(decodeManifest(manifest)).toMatchObject([{ mode: 0o750 }, { mtimeMs: 5 }])
})

test('commands that each make the same numbered folder are named', async () => {
  const mesh = new Household()
  const [one, other] = [
    await mesh.begin('attic', await mesh.submit()),
    await mesh.begin('nas', await mesh.submit()),
  ]
  const named = []
  for (const begun of [one, other]) {
    sh(begun.folder, `mkdir -p out/run0; echo ${begun.task} >out/run0/${begun.task}`)
    await mesh.end(begun)
    named.push((await mesh.fetch(begun)).deduplicated)
  }
  expect(named).toEqual([undefined, ['out/run0']])
})
