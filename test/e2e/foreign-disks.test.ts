/** Projects and data directories on external disks and shares. */
import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { canMountForeignDisks, type DiskKind, ForeignDisk } from './support/foreign-disks.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

describe.runIf(canMountForeignDisks())('2 real nodes', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['laptop', 'attic'])
  })
  afterAll(() => mesh.end())

  function openOn(kind: DiskKind) {
    const user = new UserShell(mesh.get('laptop'))
    const disk = new ForeignDisk(kind, user.folder)
    onTestFinished(() => disk.unmount())
    return { user, disk }
  }

  it.each(['exfat', 'sshfs', 'mergerfs'] as const)(
    'F12, F14: on %s, files of one size and second each run and are copied',
    async (kind) => {
      const { user } = openOn(kind)
      const script = `R sh -c 'for n in 1 2 3; do echo $n >result-$n; touch -d @1700000000 result-$n; done'
      for n in 1 2 3; do
        cp -p result-$n config; cp -p result-$n result-1 2>/dev/null || :
        R cat config result-1; populi cp >&2 config attic:$PWD.copy; cat $PWD.copy
      done`
      expect((await user.out(script)).replaceAll('\n', '')).toBe('111222333')
    },
  )

  it.each(['exfat', 'sshfs', 'mergerfs'] as const)(
    'F2, F13: on %s, results and fetched files are known after a remount',
    async (kind) => {
      const { user, disk } = openOn(kind)
      const server = await user.out(
        `echo out >.gitignore; R sh -c 'mkdir out; echo 1 | tee out/1 >out/2'
        populi submit --files --on attic --restart always -- sh -c 'echo server | tee out/model; exec sleep 999'`,
      )
      await user.until(`populi logs ${server}`, 'server')
      await user.does(`populi cancel ${server}; populi wait -q ${server} || :; populi files ${server} --get`)
      disk.unmount()
      disk.mount()
      const script = `R sh -c 'cat out/model; rm out/2; echo new >out/model'; ls out; cat out/model`
      expect(await user.out(script)).toBe('server\n1\nmodel\nnew')
    },
  )

  it('F1: a trial leaves an external disk, and comes back', async () => {
    const { user } = openOn('exfat')
    const script = `echo out >.gitignore; mkdir out; echo trial >out/0; R sh -c 'mkdir out; echo real >out/0'
      cat out/*; populi files last --restore >&2; cat out/*`
    expect(await user.out(script)).toBe('real\ntrial')
  })

  it('F11: results wait for a share that is not mounted', async () => {
    const { user, disk } = openOn('sshfs')
    const gate = `${user.folder}.gate`
    const id = await user.out(
      `echo old >model; populi submit --on attic --files -- sh -c 'echo up; until [ -e ${gate} ]; do sleep 0.1; done; echo new >model'`,
    )
    await user.until(`populi logs ${id}`, 'up')
    disk.unmount()

    const { code, err } = await user.type(`touch ${gate}; populi wait ${id}`)

    expect([code, err, readdirSync(user.folder)]).toEqual([
      3,
      expect.stringContaining('is not mounted now'),
      [],
    ])
    disk.mount()
    expect(await user.out(`populi files ${id} --get >&2; cat model`)).toBe('new')
  })

  it.each([
    ['exfat', /no symbolic links .*: latest/],
    ['ntfs', /12:30 is no valid name on this disk, so the result was saved as 12%3A30/],
  ] as const)('F15: on %s, a link and a colon hold back nothing', async (kind, said) => {
    const { user } = openOn(kind)
    const { err } = await user.does(`R sh -c 'mkdir 12:30; echo 1 >12:30/a; ln -s 12:30 latest; echo 2 >z'`)
    expect(err).toMatch(said)
    const elsewhere = `populi files last --to $PWD.other >&2; readlink $PWD.other/latest`
    expect(await user.out(`cat 12*/a z; ${elsewhere}; R cat z`)).toBe('1\n2\n12:30\n2')
  })

  it.each([
    ['exfat', 'hard links'],
    ['sshfs', 'sockets'],
  ] as const)('F16: a data directory on %s is refused for its lack of %s', async (kind, feature) => {
    const { user } = openOn(kind)
    const { err } = await user.type('populi --data-dir $PWD/node init; populi --data-dir $PWD/node up')
    expect(err).toContain(`has no ${feature}, which a node needs`)
  })
})
