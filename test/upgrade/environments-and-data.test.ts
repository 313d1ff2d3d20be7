/** What is stored since version 0.6: environments, data sets and displaced files. `worker-copies.test.ts` has the records of copies. */
import { execFile } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_6 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT, untilConnected } from '../e2e/support/conditions.ts'
import { PackageIndex } from '../e2e/support/package-index.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

/** A file that is transferred again has another inode or birth time. */
const SHOW = 'tiny; cat set/rows; stat -c "%i %w" set/rows'

describe.each(SINCE_0_6)(
  '2 real nodes of version $version, upgraded with an environment in use',
  (release) => {
    const index = new PackageIndex()
    let released: ReleasedMachines
    let desk: Machine
    let laptop: Machine
    let shown: string

    const pathOf = (...names: string[]) => join(released.folder, 'home', ...names)
    const read = (...names: string[]) => readFileSync(pathOf(...names), 'utf8')
    const gate = (name: string) => `until [ -e ${pathOf(`${name}.open`)} ]; do sleep 0.1; done`
    const open = (name: string) => writeFileSync(pathOf(`${name}.open`), '')
    const untilPrinted = (name: string, text: string) =>
      vi.waitFor(async () => expect(await laptop.cli(['logs', name])).toContain(text), PATIENT)

    function start(words: string, script: string): Promise<string> {
      const options = ['--on', 'desk', '--files', '--environment', pathOf('venv'), '--dataset', pathOf('set')]
      return laptop.cli([...words.split(' '), ...options, '--', 'sh', '-c', script], '', pathOf('project'))
    }

    beforeAll(async () => {
      released = await ReleasedMachines.of(release)
      await index.start()
      for (const name of ['project', 'set']) mkdirSync(pathOf(name), { recursive: true })
      writeFileSync(pathOf('set', 'rows'), 'row\n')
      const pip = `/usr/bin/python3 -m pip --python venv/bin/python install -q --index-url ${index.url} tiny==1`
      const script = `/usr/bin/python3 -m venv --without-pip venv && ${pip}`
      await promisify(execFile)('sh', ['-c', script], { cwd: pathOf() })
      const [port] = await freePorts(1)
      const env = { POPULI_LEASE_TTL_MS: '120000', PIP_FIND_LINKS: '' }
      desk = released.add('desk', released.program, port, env)
      laptop = released.add('laptop', released.program, 0, { ...env, PIP_INDEX_URL: index.url })
      await formMesh(desk, [laptop], () => undefined)
      await untilConnected([desk, laptop])

      await start('submit --name displacing', `echo begun; ${gate('displacing')}; echo last > out`)
      await untilPrinted('displacing', 'begun')
      shown = await start('run', `${SHOW}; echo first > out`)
      open('displacing')
      await laptop.cli(['wait', 'displacing'])
      const running = await start('submit --name running', `echo begun; ${gate('running')}; ${SHOW}`)
      await start(`submit --name queued --after ${running.trim()}`, SHOW)
      await untilPrinted('running', 'begun')

      for (const machine of [desk, laptop]) {
        await machine.crash()
        machine.install(TODAY)
        await machine.up()
      }
      await untilConnected([desk, laptop])
    })

    afterAll(async () => {
      index[Symbol.dispose]()
      await released?.end()
    })

    it('a running task keeps its packages and data through a cleanup, and the next one gets them without a download', async () => {
      expect(shown).toMatch(/^tiny 1\nrow\n/)
      const { requests } = index
      await desk.cli(['files', '--delete'])
      expect(await laptop.cli(['exec', 'running', '--', 'sh', '-c', SHOW])).toBe(shown)
      open('running')
      await laptop.cli(['wait', 'queued'])
      expect(await laptop.task('running')).toMatchObject({ state: 'completed', starts: 1 })
      for (const name of ['running', 'queued']) await untilPrinted(name, shown)
      expect(index.requests).toBe(requests)
    })

    it('a new task has the same packages, and only a changed data set is transferred', async () => {
      const { requests } = index
      expect(await start('run', SHOW)).toBe(shown)
      // A build of version 0.6 does not say which files its packages have, so it is made once more.
      if (release.version !== '0.6.0') expect(index.requests).toBe(requests)
      writeFileSync(pathOf('set', 'rows'), 'changed\n')
      expect(await start('run', SHOW)).toMatch(/^tiny 1\nchanged\n/)
    })

    it('a package that was replaced since is built anew', async () => {
      index.pth = '# replaced'
      const pip = `/usr/bin/python3 -m pip --python venv/bin/python install -q --force-reinstall --no-cache-dir --index-url ${index.url} tiny==1`
      await promisify(execFile)('sh', ['-c', pip], { cwd: pathOf() })
      const script = `python3 -c 'import tiny; print(open(tiny.__path__[0] + ".pth").read())'`
      expect(await start('run', script)).toBe('# replaced\n')
    })

    it('a displaced file can be restored', async () => {
      await laptop.cli(['files', 'displacing', '--restore', '--to', pathOf('restored')])
      const restored = readdirSync(pathOf('restored')).map((name) => read('restored', name))
      expect([...restored, read('project', 'out')]).toEqual(['first\n', 'last\n'])
    })
  },
)
