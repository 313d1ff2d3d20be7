/** `--dataset` between real nodes. attic has one GPU and cannot make mounts, and the laptop does not lend itself. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { UserShell } from './support/user-shell.ts'

describe.skipIf(compiler === undefined)('3 real nodes', () => {
  let mesh: TestMesh
  let folder: string

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'populi-datasets-'))
    const driver = FakeDriver.buildIn(folder)
    driver.write([`device GPU-1 ${24 * 2 ** 30} 0 NVIDIA GeForce RTX 4090`])
    mkdirSync(join(folder, 'bin'))
    writeFileSync(
      join(folder, 'bin/bwrap'),
      '#!/bin/sh\necho "bwrap: No permissions to create new namespace" >&2; exit 1\n',
    )
    chmodSync(join(folder, 'bin/bwrap'), 0o755)
    const attic = {
      POPULI_NVML_LIBRARY: driver.library,
      FAKE_NVML_SCENARIO: driver.scenario,
      PATH: `${folder}/bin:${process.env['PATH']}`,
    }
    mesh = await TestMesh.form(['nas', 'attic', 'laptop'], (name) => ({
      POPULI_LEASE_TTL_MS: '120000',
      ...(name === 'attic' && attic),
      ...(name === 'laptop' && {
        VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
        VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
      }),
    }))
  })

  afterAll(async () => {
    await mesh.end()
    rmSync(folder, { recursive: true })
  })

  async function project(more = '') {
    const user = new UserShell(mesh.get('laptop'))
    await user.until('populi gpus', '4090')
    await user.does(`mkdir -p data/a; echo one >data/a/1; echo two >data/2; ${more}`)
    const run = (script: string, options = '--dataset data') =>
      `populi run --on attic ${options} -- sh -ec '${script}'`
    return { user, run }
  }
  const sizeOf = async (user: UserShell, node: string) =>
    Number.parseInt(await user.out(`du -sk ${mesh.get(node).dataDir}/files | cut -f1`), 10)

  it('eight members and a second project share one copy, which is in no snapshot and no result', async () => {
    const { user, run } = await project('head -c 40M /dev/urandom >data/large')
    const sum = await user.out('cksum <data/large')
    await user.does(run('true', '--keep data'))
    const before = await sizeOf(user, 'attic')
    await user.does('mkdir ../other; ln -s $PWD/data ../other/data')
    const members = await user.does(
      `populi run --on attic --dataset data --array 1-8 --at-once 4 -- sh -c 'cksum <data/large'`,
    )
    expect(members.out.split('\n')).toEqual(Array(8).fill(sum))
    const other = await user.does(`cd ../other; ${run('cksum <data/large')}`)
    expect(other).toMatchObject({ out: sum, err: '' })
    expect((await sizeOf(user, 'attic')) - before).toBeLessThan(1.05 * 40 * 1024)
    expect(await sizeOf(user, 'laptop')).toBeLessThan(2048)
    expect(await user.out('ls; populi files --on attic | grep "data set"')).toMatch(
      /^data\ndata set laptop:\S+\/data +42 MB +3 .*until space is needed$/,
    )
    expect(await user.out('populi events --node attic --json | grep -c files_read')).toBe('2')
  })

  it('a running task keeps its state, the next one gets the edits, and diff shows both', async () => {
    const { user, run } = await project()
    const wait = 'touch $0/runs; until [ -e $0/go ]; do sleep 0.1; done; cat data/2 data/a/1'
    const first = await user.out(
      `populi submit --on attic --keeper here --dataset data -- sh -c '${wait}' $(dirname $PWD)`,
    )
    await user.until('ls ..', 'runs')
    await user.does('echo TWO >data/2; rm -r data/a; echo three >data/3')
    expect(await user.out(run('ls data; cat data/2'))).toBe('2\n3\nTWO')
    expect(await user.out(`touch ../go; populi wait ${first} >&2; populi logs ${first}`)).toBe('two\none')
    expect(await user.out(`populi diff ${first} last`)).toMatch(
      /data set data.*2 files, 8 bytes, state \w+.*2 files, 10 bytes, state/s,
    )
    await user.until('populi files --on attic | grep "$PWD/data" | grep -c "until space is needed"', /^2$/)
  })

  it('a later task without the option finds no data set, and one that uploads the folder gets its own', async () => {
    const { user, run } = await project('git init -q; echo data >.gitignore')
    await user.does(run('cat data/2'))
    expect(await user.out(run('ls', '--files'))).toBe('')
    expect(await user.out(run('echo more >>data/2; ls data', '--with data'))).toBe('2\na')
    expect(await user.out(`${run('cat data/2', '--dataset data --delete')}; ls data`)).toBe('two\nmore\n2\na')
  })

  it('a project file names a folder of another machine, whose copy serves while that is off', async () => {
    const { user, run } = await project(
      'mv data ../photos; mkdir sub; echo "dataset = [\\"nas:$(dirname $PWD)/photos\\"]" >populi.project.toml',
    )
    expect(await user.out(`cd sub; ${run('cat ../photos/2', '')}`)).toBe('two')
    expect(await user.out(`populi run --on nas -- sh -c 'cat photos/2'`)).toBe('two')
    await user.does('mv ../photos ../unmounted; mkdir ../photos; touch ../photos/.gitkeep')
    expect(await user.type(run('true', ''))).toMatchObject({
      code: 4,
      err: expect.stringContaining('has no files'),
    })
    await mesh.get('nas').end('SIGTERM')
    try {
      await user.until('populi nodes | grep nas', /dead|left|off/)
      expect(await user.does(run('cat photos/2', ''))).toMatchObject({
        out: 'two',
        err: expect.stringMatching(
          /nas is out of reach, so the command gets the data set photos as it was .* ago/,
        ),
      })
      const id = await user.out(
        'populi submit --no-project --gpus 1 --keeper here --dataset nas:$(dirname $PWD)/unmounted -- cat unmounted/2',
      )
      await user.until(`populi explain ${id}`, 'source of a data set')
      expect(await user.out('populi run --no-project --gpus 1 -- echo passes')).toBe('passes')
      await mesh.get('nas').up()
      expect(await user.out(`populi wait ${id} >&2; populi logs ${id}`)).toBe('two')
    } finally {
      await user.until('populi nodes | grep nas', 'alive')
    }
  })

  it('with a keeper, submit says that this machine may sleep only when the worker has the data as it is', async () => {
    const { user } = await project()
    const submit = 'populi submit --keeper nas --gpus 1 --dataset data'
    const blocker = await user.out(
      `populi submit --keeper nas --on nas -- sh -c 'until [ -e $0/go ]; do sleep 0.1; done' $(dirname $PWD)`,
    )
    const later = `${submit} --after ${blocker} -- cat data/2`
    expect((await user.does(later)).err).toContain('has to stay on until its workers have the data set data')
    expect(await user.out(`id=$(${submit} -- cat data/2); populi wait $id >&2; populi logs $id`)).toBe('two')
    expect((await user.does(later)).err).toContain('may sleep')
    expect((await user.does(`echo edited >data/2; ${later}`)).err).toContain('has to stay on')
    expect(await user.out('touch ../go; populi wait --all >&2; populi logs last')).toBe('edited')
  })

  it('a worker prepares a waiting sweep with the data of another worker, while the source sleeps', async () => {
    const { user } = await project()
    await user.does('populi run --on nas --dataset data -- true')
    const blocker = await user.out(
      `populi submit --keeper nas --on nas -- sh -c 'until [ -e $0/go ]; do sleep 0.1; done' $(dirname $PWD)`,
    )
    const { out: id, err } = await user.does(
      `populi submit --keeper nas --gpus 1 --array 1-2 --dataset data --after ${blocker} -- cat data/2`,
    )
    expect(err).toContain('may sleep')
    await mesh.get('laptop').end('SIGTERM')
    try {
      await user.does('touch ../go')
      await mesh.get('nas').cli(['wait', id])
      expect(await mesh.get('nas').cli(['logs', '--members', id])).toMatch(/two.*two/s)
    } finally {
      await mesh.get('laptop').up()
      await untilConnected(mesh.nodes)
    }
  })

  it.each([
    [
      'a link to a disk that is missing',
      'ln -s /nonexistent/disk data/b',
      '--dataset data',
      'links that lead nowhere',
    ],
    [
      'two with one name',
      'mkdir ../b; cp -r data ../b',
      '--dataset data --dataset ../b/data',
      'name a folder above both',
    ],
    ['a file', 'true', '--dataset data/2', 'is no folder'],
    ['a typo', 'true', '--dataset dtaa', 'laptop has no'],
    ['the project', 'true', '--dataset .', 'does not contain the project'],
    ['a folder that is uploaded too', 'true', '--dataset data --with data/a', 'leave out data/a'],
    ['an unknown machine', 'true', '--dataset nowhere:y', 'nowhere'],
    [
      'more than the disk holds',
      'truncate -s 15T data/huge',
      '--dataset data',
      'of free space for the data set data',
    ],
  ])('refuses %s', async (_, make, options, error) => {
    const { user, run } = await project(make)
    const typed = await user.type(run('echo started', options))
    expect(typed).toMatchObject({ out: '', err: expect.stringMatching(error) })
    expect(typed.code).not.toBe(0)
  })

  it('says what a command has done wrong with a data set', async () => {
    const { user, run } = await project('mv data ../set; mkdir ../set/lost+found')
    const type = async (script: string) => (await user.type(run(script, '--dataset ../set'))).err
    expect(await type('cat ../set/2')).toMatch(/set stays here; `--inputs all` passes it/)
    // A computed path is in no plan.
    expect(await type('printf .%s ./set/2 >&2; false')).toMatch(/finds the data set \S+ as set/)
    expect(await type('echo "Permission denied: set/cache" >&2; false')).toContain('are read-only')
    expect(await type('test ! -e set/lost+found')).toBe('')
  })

  it('names the option for a link out of the project', async () => {
    const { user } = await project('mv data ..; ln -s ../data data')
    expect((await user.does('R true')).err).toContain('`--dataset data` keeps one copy')
  })
})
