/** Version 0.5 installed no packages of Node.js, and the scripts that ran under it still run. */
import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_6 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilConnected } from '../e2e/support/conditions.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const PACKAGE = `mkdir -p node_modules/left; echo 'module.exports = 1' >node_modules/left/index.js`
const NEEDS_IT = `echo '{}' >package.json; echo 'console.log(require("left"))' >s.js`
const dependOn = (path: string) =>
  `echo '{"dependencies":{"left":"file:${path}"}}' >package.json; echo 'console.log(1)' >s.js`

/** The commands that make each project, and the options of its task. */
const PROJECTS = [
  [`${NEEDS_IT}; git init -q; git add .`, '--delete'],
  [NEEDS_IT, '--delete --with node_modules/left'],
  [dependOn('../left'), '--delete'],
  [dependOn('../left-1.0.0.tgz'), '--delete'],
] as const

it.each(BEFORE_0_6.slice(-1))(
  '2 real nodes: scripts beside uploaded packages or a dependency outside run as under version $version',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const env = { npm_config_offline: 'true', npm_config_update_notifier: 'false' }
    const [port] = await freePorts(1)
    const [desk, laptop] = [released.add('desk', undefined, port, env), released.add('laptop')]
    await formMesh(desk, [laptop], () => undefined)

    async function runAll() {
      await untilConnected([desk, laptop])
      const results = []
      for (const [script, options] of PROJECTS) {
        const cwd = mkdtempSync(join(released.folder, 'project-'))
        execSync(`${PACKAGE}; ${script}`, { cwd })
        const words = `run --on desk --files ${options} -- node s.js`.split(' ')
        const { code, out } = await laptop.call(words, '', cwd)
        results.push({ code, out, left: readFileSync(join(cwd, 'node_modules/left/index.js'), 'utf8') })
      }
      return results
    }

    const before = await runAll()
    expect(before).toMatchObject(PROJECTS.map(() => ({ code: 0, out: '1\n' })))
    for (const machine of [desk, laptop]) {
      await machine.end('SIGTERM')
      machine.install(TODAY)
      await machine.up()
    }
    expect(await runAll()).toEqual(before)
  },
)
