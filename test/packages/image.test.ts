/** The image of `bootstrap/image`, built by rootless podman on the lab's Debian, and started with the command of the Compose file. */
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, inject, onTestFinished, test } from 'vitest'
import { EngineLab, labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilAllSee, untilConnected } from '../e2e/support/conditions.ts'
import { ROOT } from './support/build.ts'
import { systemArchive } from './support/lab.ts'

test.skipIf(labBlocker() !== undefined)(
  '2 real nodes: a container joins, runs a task with files, and is the same machine after a restart and after it was replaced',
  // It may have to build the lab's Debian first.
  { timeout: 1_200_000 },
  async () => {
    const lab = await EngineLab.open()
    onTestFinished(() => lab.close())
    const podman = (...args: readonly string[]) => lab.asAccount(['podman', ...args])
    const path = (name: string) => join(lab.home, name)
    await cp(inject('release'), path('release'), { recursive: true })
    await mkdir(path('project'))
    await lab.give(lab.home)
    await podman('import', await systemArchive(), 'localhost/debian')
    // Ubuntu's images have an account with the id 1000.
    await podman(
      'run',
      '--name=base',
      '--network=host',
      'localhost/debian',
      'useradd',
      '-o',
      '-u1000',
      'ubuntu',
    )
    await podman('commit', 'base', 'localhost/base')
    const file = join(ROOT, 'bootstrap/image/Containerfile')
    await podman(
      'build',
      '--network=host',
      '--build-arg=BASE=localhost/base',
      '-f',
      file,
      '-t',
      'populi',
      path('release'),
    )

    const desk = new DemoNode(lab.home, 'desk', lab.env, undefined, lab.prefix)
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    await writeFile(path('invite'), await desk.cli(['invite', '--role', 'worker']))
    const compose = await readFile(join(ROOT, 'bootstrap/image/compose.yaml'), 'utf8')
    const command = /command: (.*nas.*)/.exec(compose)?.[1]?.split(' ') ?? []
    const mounts = ['--volume=data:/data', `--volume=${path('invite')}:/run/secrets/invite:ro`]
    const create = () =>
      podman('run', '--detach', '--name=nas', '--init', '--network=host', ...mounts, 'populi', ...command)

    async function expectRuns(word: string): Promise<void> {
      await untilConnected([desk], 2)
      await writeFile(path('project/in'), `${word} `)
      const run = ['run', '--on', 'nas', '--files', '--', 'sh', '-c', 'echo $(id -un) $HOME | cat in - >out']
      await desk.cli(run, '', path('project'))
      expect(await readFile(path('project/out'), 'utf8')).toBe(`${word} populi /data\n`)
    }

    await create()
    await expectRuns('first')
    const { peerId } = JSON.parse(await podman('exec', 'nas', 'populi', 'status', '--json'))
    await podman('stop', '--time=90', 'nas')
    await untilAllSee([desk], 'nas', { status: 'left' })
    await podman('start', 'nas')
    await expectRuns('restarted')
    await podman('rm', '--force', '--time=0', 'nas')
    await untilAllSee([desk], 'nas', { status: expect.not.stringMatching('alive') })
    await create()
    await expectRuns('replaced')
    await untilAllSee([desk], 'nas', { peerId })
  },
)
