/** A real node that finds the files of WSL2, in a mount namespace of its own. Nothing here has run on Windows. */
import { spawnSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { typedIn } from './support/mesh.ts'

const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0
if (!canMount) process.stderr.write('the tests of WSL2 are skipped: they need a mount namespace\n')

describe.skipIf(!canMount)('2 machines, one of them under WSL2', () => {
  let folder: string
  let desk: DemoNode
  let gamer: DemoNode

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-wsl-'))
    await mkdir(join(folder, 'mnt/c/Users/Ada Lovelace'), { recursive: true })
    await writeFile(join(folder, 'wslinfo'), '#!/bin/sh\necho mirrored\n', { mode: 0o755 })
    const mounts = `mount -t tmpfs none /run && mkdir -p /run/WSL /run/systemd/system && mount --bind ${folder}/mnt /mnt`
    const prefix = ['unshare', '--mount', 'sh', '-c', `${mounts} && exec "$@"`, 'sh']
    desk = new DemoNode(folder, 'desk')
    gamer = new DemoNode(folder, 'gamer', { PATH: `${folder}:${process.env['PATH']}` }, undefined, prefix)
    await formMesh(desk, [gamer], () => undefined)
  })

  afterAll(async () => {
    await Promise.all([desk, gamer].map((node) => node.end('SIGTERM')))
    await rm(folder, { recursive: true })
  })

  const typed = async (line: string): Promise<string> => {
    const { out, err } = await typedIn(folder, desk, line.split(' '))
    return `${out}${err}`.replace(/\s+/g, ' ')
  }

  it('the others see its clock, and send it only tasks that do not move', async () => {
    await expect.poll(() => typed('nodes')).toMatch(/gamer .*unreliable \(WSL2\)/)
    expect(await typed('run -- printenv POPULI_NODE_ID')).toContain('gamer')
    expect(await typed('run --dry-run --fallback local -- true')).toMatch(
      /gamer .*clock of the node is unreliable/,
    )
  })

  it('`doctor` finds the idle timeout until .wslconfig, as PowerShell writes it, switches it off', async () => {
    expect(await typed('doctor gamer')).toContain('idle timeout of WSL2 on gamer')
    const atRest = await typedIn(folder, gamer, ['doctor', '--data-dir', join(folder, 'no-node')])
    expect(atRest.out).toContain('instanceIdleTimeout=-1')
    const wslConfig = Buffer.from('\uFEFF[general]\r\ninstanceIdleTimeout=-1\r\n', 'utf16le')
    await writeFile(join(folder, 'mnt/c/Users/Ada Lovelace/.wslconfig'), wslConfig)
    expect(await typed('doctor gamer')).toMatch(/^Nothing is wrong\..*`powercfg /)
  })

  it('a report has the facts of both machines, and none of their names, paths or ids', async () => {
    await typed('doctor gamer --report report.json')
    const written = await readFile(join(folder, 'report.json'), 'utf8')
    expect(JSON.parse(written).facts.examined.members).toMatchObject([
      { machine: { wsl: { networking: 'mirrored', staysOn: true } } },
    ])
    expect(JSON.parse(written).gpus).toMatchObject({ format: 1, amd: { state: 'absent' } })
    const { scopeId } = await desk.status()
    for (const own of ['desk', 'gamer', 'Ada', folder, scopeId, '12D3', '127.0.0.1', `"${hostname()}"`])
      expect(written).not.toContain(own)
  })
})
