/** desk has its data on a small ext4 image. A copy of the image has what a power cut would leave. Mounting needs root. */
import { execFileSync } from 'node:child_process'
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

async function start() {
  const folder = mkdtempSync(join(tmpdir(), 'populi-disk-'))
  const sh = (script: string): string =>
    execFileSync('sh', ['-ec', script], { cwd: folder, encoding: 'utf8' })
  const disk = join(folder, 'disk')
  sh(
    'mkdir disk cut; truncate -s 32M image; mkfs.ext4 -q -m 0 -b 4096 image; mount -o loop,commit=600,noauto_da_alloc image disk; ln -s ../desk.log disk',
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
  },
)
