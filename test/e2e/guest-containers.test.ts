/** The task of a guest with `--image`, under rootless podman and Docker's daemon. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { ENGINES, EngineLab, IMAGE, labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { PATIENT } from './support/conditions.ts'
import { typedIn } from './support/mesh.ts'

it.for(ENGINES)(
  "2 real nodes, %s: a guest's container can change no user or owner, has no variables or older routes, and only reads a named path",
  async (engine, { skip }) => {
    const blocker = labBlocker()
    if (blocker !== undefined) skip(`left out, because ${blocker}`)
    const lab = await EngineLab.open().catch((error) => skip(`left out: ${error}`))
    const nodes: DemoNode[] = []
    onTestFinished(async () => {
      await Promise.all(nodes.map((node) => node.end('SIGKILL')))
      await lab.close()
    })
    await lab
      .start(engine)
      .catch((error) => skip(`left out, because this machine refuses ${engine}: ${error}`))
    await lab
      .asAccount([
        'bwrap',
        '--unshare-user',
        '--unshare-pid',
        '--ro-bind',
        '/',
        '/',
        '--proc',
        '/proc',
        'true',
      ])
      .catch((error) => skip(`left out, because bubblewrap does not work: ${error}`))
    const work = join(lab.folder, 'work')
    await mkdir(join(work, 'shared'), { recursive: true })
    await lab.give(work)
    const settings = {
      POPULI_CONTAINERS_ENGINE: engine,
      POPULI_PATHS: `shared=${join(work, 'shared')}`,
      POPULI_LEASE_TTL_MS: '60000',
      HF_TOKEN: 'secret',
    }
    const desk = new DemoNode(work, 'desk', { ...lab.env, ...settings }, undefined, lab.prefix)
    const laptop = new DemoNode(work, 'laptop', lab.env, undefined, lab.prefix)
    nodes.push(desk, laptop)
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const invited = z.looseObject({ invite: z.string() })
    const { invite } = await vi.waitFor(() => desk.json(invited, ['invite', '--role', 'submitter']), PATIENT)
    await laptop.cli(['join', '-', '--node-id', 'laptop'], invite)
    await laptop.up()
    const { facadeUrls } = await desk.json(z.looseObject({ facadeUrls: z.array(z.string()) }), ['status'])
    await desk.cli(['guests', 'share', 'laptop', '--path', 'shared', '--host-network'])
    const tries = [
      'echo runs $HF_TOKEN',
      "grep -q 'CapEff:.0*[0a]$' /proc/self/status && echo powerless",
      `env -i /bin/wget -qO /dev/null ${facadeUrls[0]}/v1/populi/nodes && echo routes`,
      'touch $POPULI_PATH_SHARED/file && echo writes',
      'true',
    ].join('\n')
    const run = ['run', '--on', 'desk', '--image', IMAGE, '--path', 'shared', '--', 'sh', '-c', tries]
    expect(await typedIn(work, laptop, run)).toMatchObject({ code: 0, out: 'runs\npowerless\n' })
    await desk.cli(['guests', 'trust', 'laptop'])
    // The ports stay closed to containers for some seconds after the last guest.
    await expect.poll(async () => (await typedIn(work, laptop, run)).out).toContain('routes\nwrites\n')
  },
)
