import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES, SINCE_0_6 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT, untilConnected } from '../e2e/support/conditions.ts'
import { typedIn } from '../e2e/support/mesh.ts'
import { BareAgent } from '../features/mcp/clients.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))('version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    attic = released.add('attic')
    desk = released.add('desk', TODAY)
    await formMesh(attic, [desk], () => undefined)
    // The old node keeps running, and only the command line is new.
    attic.install(TODAY)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  const errorOf = async (node: Machine, line: string): Promise<string> => {
    const { code, err } = await typedIn(released.folder, node, line.split(' '))
    expect(code).not.toBe(0)
    return err
  }

  it(
    '2 real nodes: it gets no task or schedule with a secret, as a worker or as the local node',
    async () => {
      await desk.cli(['secret', 'set', 'A'], 'hf_0123456789')
      expect(await errorOf(desk, 'run --on attic --fallback none --secret A -- true')).toContain(
        'older version',
      )
      expect(await desk.cli(['run', '--secret', 'A', '--', 'printenv', 'A'])).toBe('hf_0123456789\n')
      expect(await errorOf(desk, 'schedule add s --cron @daily --on desk --secret A -- true')).toContain(
        'attic',
      )
      expect(await errorOf(attic, 'run --env HOME -- true')).toContain('would ignore --env NAME')
    },
    STEP_MS,
  )

  it(
    '2 real nodes: it gets no task of an agent, and `populi mcp` says what to do',
    async () => {
      const agent = await BareAgent.of(attic.start(['mcp'], released.folder))
      const sentence = `still runs ${release.version}; stop the node, and start it again with \`populi up\``
      expect(await agent.refusal('run', { command: 'true' })).toContain(sentence)
      expect(await agent.refusal('machines')).toContain(sentence)
      expect(await agent.end()).toBe(0)
    },
    STEP_MS,
  )

  it(
    '2 real nodes: it gets no task or schedule with an image, which it would run on the host',
    async () => {
      expect(await errorOf(desk, 'run --on attic --image busybox -- true')).toContain('cannot run containers')
      expect(await errorOf(desk, 'schedule add i --cron @daily --on desk --image busybox -- true')).toContain(
        'attic',
      )
      expect(await errorOf(attic, 'run --image busybox -- true')).toContain('would ignore --image')
      expect(await errorOf(attic, 'schedule add i --cron @daily --image busybox -- true')).toContain(
        'would ignore --image',
      )
    },
    STEP_MS,
  )
})

it.each(RELEASES.filter(({ version }) => version.startsWith('0.3.')))(
  '2 real nodes: with version $version a pipe stays masked and a keeper has the old secret, and the user is told',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const [attic, desk] = [released.add('attic'), released.add('desk', TODAY)]
    await formMesh(attic, [desk], () => undefined)
    await untilConnected([attic, desk])
    const typed = (node: Machine, line: string) => typedIn(released.folder, node, line.split(' '))
    for (const [from, on] of [
      [desk, 'attic'],
      [attic, 'desk'],
    ] as const) {
      await from.cli(['secret', 'set', 'A'], 'hf_0123456789')
      expect(await typed(from, `run --on ${on} --secret A -- printenv A`)).toMatchObject({
        out: '*************\n',
        err: expect.stringContaining('asterisks in place of the value of A\n'),
      })
    }
    await typed(desk, 'submit --keeper attic --on attic --secret A -- sleep 600')
    expect((await typed(desk, 'secret remove A')).err).toContain('attic has an older version')
    await typed(desk, 'cancel last')
  },
  STEP_MS,
)

it.each(RELEASES.filter(({ version }) => /^0\.[56]\./.test(version)))(
  "3 real nodes: a keeper of version $version gets no secrets that it would pass to any worker, and today's goes by the laptop's trust",
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    const laptop = released.add('laptop', TODAY, 0, { VOX_MESH_DEVICE_CLASS: 'laptop' })
    const box = released.add('box', released.program, 0, { VOX_MESH_LABELS: 'box' })
    await formMesh(desk, [laptop], () => undefined)
    const invite = await vi.waitFor(() => desk.cli(['invite', '--role', 'worker']), PATIENT)
    await box.cli(['join', '-', '--node-id', 'box'], invite)
    await box.up()
    await untilConnected([desk, laptop, box])
    await laptop.cli(['secret', 'set', 'A'], 'hf_0123456789')
    const project = await mkdtemp(join(released.folder, 'project-'))
    // Version 0.6 knows that secrets and a .env file are private, but not that an ignored file is.
    const knowsSecrets = SINCE_0_6.includes(release)
    await writeFile(join(project, knowsSecrets ? 'uv.lock' : '.env'), 'A=1\n')
    await writeFile(join(project, '.gitignore'), 'uv.lock\n')
    const submit = async (options: string) => {
      const line = `submit --keeper desk --label box ${options} -- true`
      const { out, err, code } = await typedIn(project, laptop, line.split(' '))
      if (code !== 0) return err
      const ended = await laptop.call(['wait', out.trim()])
      return ended.out + ended.err
    }

    expect(await submit('--files')).toContain('needs an update')
    expect(await submit('--secret A')).toContain(knowsSecrets ? 'guests trust box' : 'needs an update')
    expect(await submit('--secret A --on box')).toContain('completed on box')
    await laptop.cli(['guests', 'trust', 'box'])
    expect(await submit('--secret A')).toContain('completed on box')

    for (const machine of [desk, laptop]) {
      await machine.end('SIGTERM')
      machine.install(TODAY)
      await machine.up()
      await untilConnected([desk, laptop, box])
    }
    expect(await submit('--secret A')).toContain('completed on box')
    await laptop.cli(['guests', 'confine', 'box'])
    await desk.cli(['guests', 'trust', 'box'])
    for (const options of ['--secret A', '--files'])
      expect(await submit(options)).toContain('guests trust box')
  },
  STEP_MS,
)

it.each(SINCE_0_6.filter(({ version }) => version === '0.6.0'))(
  '2 real nodes: no retry gives an untrusted worker the ignored file that a task of version $version has named',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    const box = released.add('box', TODAY, 0, { VOX_MESH_LABELS: 'box' })
    await formMesh(desk, [], () => undefined)
    const invite = await vi.waitFor(() => desk.cli(['invite', '--role', 'worker']), PATIENT)
    await box.cli(['join', '-', '--node-id', 'box'], invite)
    await box.up()
    const project = await mkdtemp(join(released.folder, 'project-'))
    await writeFile(join(project, 'key.json'), 'token')
    await writeFile(join(project, '.gitignore'), 'key.json\n')
    const typed = (line: string) => typedIn(project, desk, line.split(' '))
    const finish = async (line: string) => {
      const { out, err, code } = await typed(line)
      const ended = code === 0 ? await typed(`wait ${out.trim()}`) : { out: '', err }
      return { id: out.trim(), told: ended.out + ended.err }
    }
    await untilConnected([desk, box])
    const old = await finish('submit --files --label box -- cat key.json')
    expect(old.told).toContain('completed on box')

    await desk.end('SIGTERM')
    desk.install(TODAY)
    await desk.up()
    await untilConnected([desk, box])
    await desk.cli(['guests', 'trust', 'box'])
    const again = await finish(`retry ${old.id}`)
    await desk.cli(['guests', 'confine', 'box'])
    for (const id of [old.id, again.id])
      for (const line of [`retry ${id}`, `retry --same-code ${id}`])
        expect((await finish(line)).told, line).toMatch(/key\.json.*guests trust box/s)
    expect((await finish(`retry --with key.json ${old.id}`)).told).toContain('completed on box')
  },
  STEP_MS,
)
