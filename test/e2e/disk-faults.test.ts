/** desk has its data on a small ext4 image. A copy of the image has what a power cut would leave. Mounting needs root. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { nightlyIf } from '../nightly.ts'
import { untilConnected } from './support/conditions.ts'
import { UserShell } from './support/user-shell.ts'

/** Blocks the process that opens a file until the disk is full, so that happens at a fixed point of the transfer. */
const FILL_WHEN_OPENED = `
import ctypes, os, subprocess, sys
FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_OPEN_PERM, AT_FDCWD = 4, 1, ctypes.c_uint64(0x10000), -100
libc = ctypes.CDLL(None)
events = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY)
print(libc.fanotify_mark(events, FAN_MARK_ADD, FAN_OPEN_PERM, AT_FDCWD, sys.argv[1].encode()), flush=True)
os.read(events, 4096)
subprocess.run(['cp', '--sparse=never', '/dev/zero', sys.argv[2]])
`

async function start(diskSize = '32M') {
  const folder = mkdtempSync(join(tmpdir(), 'populi-disk-'))
  const sh = (script: string): string =>
    execFileSync('sh', ['-ec', script], { cwd: folder, encoding: 'utf8' })
  const disk = join(folder, 'disk')
  sh(
    `mkdir disk cut; truncate -s ${diskSize} image; mkfs.ext4 -q -m 0 -b 4096 image; mount -o loop,commit=600,noauto_da_alloc image disk; ln -s ../desk.log disk`,
  )
  const [desk, nas] = [
    new DemoNode(disk, 'desk', { NODE_COMPILE_CACHE: join(folder, 'compile-cache') }),
    new DemoNode(folder, 'nas'),
  ]
  onTestFinished(async () => {
    await Promise.all([desk.end('SIGKILL'), nas.end('SIGKILL')])
    sh('umount --lazy disk')
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })
  await formMesh(nas, [desk], () => undefined)
  await untilConnected([nas, desk])
  const submit = async (from: DemoNode, script: string): Promise<string> =>
    (await from.cli(['submit', '--on', 'desk', '--', 'sh', '-c', script])).trim()
  const readAfterCut = (pattern: string): string => {
    desk.signal('SIGSTOP')
    sh('cp image copy')
    desk.signal('SIGCONT')
    return sh(`mount -o loop copy cut; cat cut/${pattern} || true; umount cut; rm copy`)
  }
  const untilGo = `until [ -e ${folder}/go ]; do sleep 0.1; done`
  return { disk, desk, nas, sh, submit, readAfterCut, untilGo }
}

/** The disk has about 100 MB of free space. Each command records the checksum of what it has found. */
async function startWithDatasets() {
  const started = await start('128M')
  const user = new UserShell(started.nas)
  const make = (name: string, megabytes: number) =>
    user.out(
      `mkdir -p ../${name}; for n in $(seq ${megabytes}); do head -c 1M /dev/urandom >../${name}/$n; done; cat ../${name}/* | cksum`,
    )
  const task = (name: string) =>
    `--on desk --dataset $(dirname $PWD)/${name} -- sh -c 'cat ${name}/* | cksum | tee -a $0/reads' $(dirname $PWD)`
  const listCopies = async () =>
    (await user.out('populi files --on desk')).match(/(?<=^data set \S+\/)\w+( \(.*?\))?(?= )/gm)
  return { ...started, user, make, task, listCopies }
}

describe(
  '2 nodes on real disks',
  nightlyIf(process.getuid?.() === 0 && existsSync('/dev/loop-control')),
  () => {
    test('a power cut keeps waiting artifacts, settings, the audit log, a backup and an archive', async () => {
      const { disk, desk, nas, sh, submit, readAfterCut, untilGo } = await start()
      await desk.cli(['wait', await submit(desk, 'echo printed')])
      const id = await submit(
        nas,
        `echo begun; ${untilGo}; cd $POPULI_ARTIFACTS; mkdir plots; echo curve > plots/loss`,
      )
      await expect.poll(() => nas.cli(['logs', id])).toContain('begun')
      nas.signal('SIGSTOP')
      sh('touch go')
      await expect.poll(async () => (await desk.status()).runningHere).toBe(0)
      expect.soft(readAfterCut('desk/artifacts-out/*/plots/loss')).toBe('curve\n')
      nas.signal('SIGCONT')
      await nas.cli(['wait', id])

      // It saves the setting, and exits with 1 because a variable of the test node overrides it.
      await desk.call(['lend', 'off'])
      expect.soft(readAfterCut('desk/populi.toml')).toContain('lend = false')
      await nas.cli(['backup', join(disk, 'backup'), '--passphrase-file', '-'], 'a long passphrase\n')
      expect.soft(readAfterCut('backup')).toBe(sh('cat disk/backup'))
      await desk.cli(['leave', '--yes', '--force', '--archive', join(disk, 'new/archive')])
      expect.soft(readAfterCut('new/archive/tasks/*/stdout')).toContain('printed')
      expect.soft(readAfterCut('desk/events/control.log')).toBe(sh('cat disk/desk/events/control.log'))
    })

    test('unsynced files come back as NUL bytes, truncated or empty: the node works', async () => {
      const { desk, nas, submit, untilGo } = await start()
      const id = await submit(nas, `echo begun; echo curve > $POPULI_ARTIFACTS/loss; ${untilGo}`)
      await expect.poll(async () => (await nas.call(['artifacts', id, 'loss'])).out).toBe('curve\n')
      await desk.end('SIGKILL')
      for (const damage of [
        (bytes: Buffer) => bytes.fill(0),
        (bytes: Buffer) => bytes.subarray(0, bytes.length / 2),
        () => '',
      ]) {
        mkdirSync(join(desk.dataDir, 'exec/containers/left'), { recursive: true })
        for (const name of [
          'history.sqlite',
          'history.sqlite-wal',
          'drill.json',
          'exec/1-1.execution',
          'exec/containers/left/note.json',
        ])
          writeFileSync(join(desk.dataDir, name), Buffer.alloc(8192, 'x'))
        for (const path of globSync(
          `${desk.dataDir}/{{artifacts-out,bin,events,exec,output}/**,db/LOG*,history.*,drill.json}`,
        ))
          if (statSync(path, { throwIfNoEntry: false })?.isFile())
            writeFileSync(path, damage(readFileSync(path)))
        await desk.up()
        expect(await desk.cli(['run', '--on', 'desk', '--', 'populi', '--version'])).toMatch(/\d\.\d/)
        for (const command of ['tasks', 'events', 'audit']) await desk.cli([command])
        await desk.end('SIGTERM')
      }
    })

    test('a full disk keeps the log of a task, and both nodes list it until there is space', async () => {
      const { desk, nas, sh, submit, untilGo } = await start()
      const listFull = async (node: DemoNode) =>
        (await controlClient(node.dataDir).status()).problems
          ?.filter(({ code }) => code === 'store.full')
          .map((one) => one.node)
      const id = await submit(desk, `echo epoch 1; ${untilGo}; echo epoch 2`)
      await expect.poll(() => desk.cli(['logs', id])).toBe('epoch 1\n')
      sh('cat /dev/zero > disk/filler 2>/dev/null || touch go')
      await expect.poll(() => desk.cli(['logs', id])).not.toBe('epoch 1\n')
      expect(await desk.cli(['logs', id])).toBe('epoch 1\nepoch 2\n')
      for (const node of [desk, nas]) {
        await expect.poll(() => listFull(node)).toEqual(['desk'])
        expect((await node.call(['doctor'])).out.match(/is\s+full/g)).toHaveLength(1)
      }
      sh('rm disk/filler')
      for (const node of [desk, nas]) await expect.poll(() => listFull(node)).toEqual([])
      await desk.cli(['wait', id])
    })

    test('a data set that cannot fit evicts nothing, and others replace an idle copy or their old version', async () => {
      const { sh, user, make, task, listCopies } = await startWithDatasets()
      const idle = await make('idle', 60)
      expect(await user.out(`populi run ${task('idle')}`)).toBe(idle)

      await make('huge', 130)
      const readWrittenKb = () =>
        Number(
          sh('sync -f disk; cat /sys/fs/ext4/$(basename $(findmnt -no SOURCE disk))/session_write_kbytes'),
        )
      const before = readWrittenKb()
      const refused = await user.type(`populi run ${task('huge')}`)
      expect(refused).toMatchObject({
        out: '',
        err: expect.stringContaining('free space for the data set huge'),
      })
      expect(readWrittenKb() - before).toBeLessThan(10_000)
      expect(await listCopies()).toEqual(['idle'])

      for (const _ of ['first copy', 'update']) {
        const sum = await make('photos', 60)
        expect(await user.out(`populi run ${task('photos')}`)).toBe(sum)
        expect(await listCopies()).toEqual(['photos'])
      }
    })

    test('a disk that fills during the copy of a data set gives no command a part of it', async () => {
      const { desk, disk, sh, user, make, task } = await startWithDatasets()
      const sum = await make('photos', 60)
      const filler = spawn('python3', ['-c', FILL_WHEN_OPENED, '../photos/9', join(disk, 'filler')], {
        cwd: user.folder,
      })
      onTestFinished(() => void filler.kill())
      const filled = once(filler, 'exit')
      expect(`${await once(filler.stdout, 'data')}`.trim(), 'the result of fanotify_mark').toBe('0')
      const id = await user.out(`populi submit ${task('photos')}`)
      expect(await filled).toEqual([0, null])
      expect(globSync(`${desk.dataDir}/files/datasets/*/tree/*`)).not.toEqual([])
      // The second attempt begins on the full disk, and must not be refused.
      await user.until(`populi task ${id}`, /(the disk is full.*){2}|failed/s)
      sh('rm disk/filler')
      expect(await user.out(`populi wait ${id} >&2; cat ../reads`)).toBe(sum)
    })
  },
)
