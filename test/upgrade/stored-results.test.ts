/** What a data folder has since version 0.4: the content store, the result log, and the state of a guardian that outlives its node. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_4, SINCE_0_5 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilConnected, untilTask } from '../e2e/support/conditions.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

const TESTED = selectOldestAndNewest(SINCE_0_4)

describe.each(TESTED)('2 real nodes of version $version, killed and upgraded', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let laptop: Machine

  const pathOf = (...names: string[]) => join(released.folder, 'projects', ...names)
  const read = (...names: string[]) => readFileSync(pathOf(...names), 'utf8')
  const gate = (name: string) => `until [ -e ${pathOf(`${name}.open`)} ]; do sleep 0.1; done`
  const open = (name: string) => writeFileSync(pathOf(`${name}.open`), '')

  /** Edits the folder afterwards, so that only the content store has what was submitted. */
  async function submit(project: string, options: string, script: string): Promise<string> {
    mkdirSync(pathOf(project), { recursive: true })
    writeFileSync(pathOf(project, 'config'), 'submitted\n')
    const args = ['submit', '--on', 'desk', '--files', ...options.split(' '), '--', 'sh', '-c', script]
    const id = await laptop.cli(args, '', pathOf(project))
    writeFileSync(pathOf(project, 'config'), 'edited\n')
    return id.trim()
  }

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const [port] = await freePorts(1)
    const env = { POPULI_LEASE_TTL_MS: '120000' }
    desk = released.add('desk', released.program, port, env)
    laptop = released.add('laptop', released.program, 0, { ...env, VOX_MESH_DEVICE_CLASS: 'laptop' })
    await formMesh(desk, [laptop], () => undefined)
    await untilConnected([desk, laptop])

    await laptop.cli(['wait', await submit('logged', '--name logged', 'cp config result')])
    const pending = await submit('pending', '--name pending', `${gate('pending')}; cp config result`)
    for (const keeper of ['desk', 'here']) {
      const script = `echo one | tee made; ${gate(keeper)}; echo two | tee -a made`
      const first = await submit(keeper, `--name running-${keeper} --keeper ${keeper}`, script)
      await submit(keeper, `--name next-${keeper} --after ${first}`, 'cat config made >result')
      await vi.waitUntil(async () => (await laptop.cli(['logs', first])) === 'one\n', PATIENT)
    }
    const serve = 'echo row >> rows; xargs < rows; exec sleep 3000'
    const server = await submit('server', '--name server --restart always', serve)
    await vi.waitUntil(async () => (await laptop.cli(['logs', server])) === 'row\n', PATIENT)
    const script = `${gate('unseen')}; echo last words; touch ${pathOf('ended')}; exit 3`
    await untilTask(desk, await desk.submit(['--name', 'unseen', '--on', 'desk'], script), {
      state: 'running',
    })

    await laptop.crash()
    open('pending')
    await vi.waitFor(
      async () => expect(await desk.task(pending)).toMatchObject({ folder: { home: { state: 'home' } } }),
      PATIENT,
    )
    await desk.crash()
    open('unseen')
    await vi.waitUntil(() => existsSync(pathOf('ended')), PATIENT)
    for (const machine of [desk, laptop]) {
      machine.install(TODAY)
      await machine.up()
    }
    await untilConnected([desk, laptop])
  })

  afterAll(() => released?.end())

  it('a downloaded result has its maker, and its inputs are known or named as missing', async () => {
    const hasInputs = SINCE_0_5.includes(release)
    expect(await laptop.cli(['task', '--made', pathOf('logged', 'result')])).toMatch(/^name +logged$/m)
    const difference = await laptop.cli(['diff', 'logged', 'running-here'])
    expect(difference.split('\n')).toEqual([
      expect.stringContaining("# command: sh -c 'cp config result' -> "),
      `# folder: ${pathOf('logged')} -> ${pathOf('here')}`,
      ...(hasInputs ? [] : [expect.stringContaining('# this machine has no record of the files')]),
      '',
    ])
  })

  it('a downloaded result that the user has deleted can be restored', async () => {
    rmSync(pathOf('logged', 'result'))
    await laptop.cli(['files', 'logged', '--to', pathOf('restored')])
    expect(read('restored', 'result')).toBe('submitted\n')
  })

  it('`retry --same-code` takes the submitted files, if the release has stored them', async () => {
    rmSync(pathOf('logged', 'result'), { force: true })
    const retried = await laptop.call(['retry', '--same-code', 'logged'])
    if (!SINCE_0_5.includes(release)) return expect(retried).toMatchObject({ code: 3, out: '' })
    await laptop.cli(['wait', retried.out.trim()])
    expect(read('logged', 'result')).toBe('submitted\n')
  })

  const printed = (rows: string) => expect.poll(() => laptop.cli(['logs', 'server']), PATIENT).toBe(rows)

  if (SINCE_0_5.includes(release))
    it('a server keeps its data through a restart', async () => {
      await laptop.cli(['restart', 'server'])
      await printed('row row\n')
    })
  else
    it('a server moves its data with cancel and retry, and then keeps it through a restart', async () => {
      expect(await laptop.call(['restart', 'server'])).toMatchObject({ code: 4, out: '' })
      writeFileSync(pathOf('server', 'rows'), 'stale')
      await laptop.cli(['cancel', 'server'])
      const refused = await laptop.call(['retry', 'server'])
      expect([refused.code, refused.out]).toEqual([4, ''])
      const [, conflict = ''] = /was saved as (\S+)/.exec(refused.err) ?? []
      renameSync(pathOf('server', conflict), pathOf('server', 'rows'))

      await laptop.cli(['retry', 'server'])
      await printed('row row\n')
      await laptop.cli(['restart', 'server'])
      await printed('row row row\n')
    })

  it('a result that waited at the keeper is downloaded', async () => {
    await laptop.cli(['wait', 'pending'])
    expect(read('pending', 'result')).toBe('submitted\n')
  })

  it('a task that ended while no node ran has its output and exit code', async () => {
    expect(await desk.call(['wait', 'unseen'])).toMatchObject({ code: 3 })
    expect(await desk.task('unseen')).toMatchObject({ starts: 1 })
    expect(await desk.cli(['logs', 'unseen'])).toBe('last words\n')
  })

  it.each(['desk', 'here'])(
    'with --keeper %s, a task runs through the upgrade, and the next one gets its result and its own snapshot',
    async (keeper) => {
      open(keeper)
      await laptop.cli(['wait', `next-${keeper}`])
      expect(await laptop.task(`running-${keeper}`)).toMatchObject({ state: 'completed', starts: 1 })
      expect(await laptop.cli(['logs', `running-${keeper}`])).toBe('one\ntwo\n')
      expect([read(keeper, 'result'), read(keeper, 'config')]).toEqual(['submitted\none\ntwo\n', 'edited\n'])
    },
  )
})
