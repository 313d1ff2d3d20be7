/** A rented machine joins as a worker, and a build server as a submitter. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { PATIENT } from './support/conditions.ts'
import { ran } from './support/mesh.ts'

const invited = z.looseObject({ invite: z.string() })
const nodes = z.array(
  z.looseObject({
    nodeId: z.string(),
    role: z.string().nullish(),
    status: z.string(),
    authority: z.string(),
  }),
)

let folder: string
let desk: DemoNode
let box: DemoNode
let ci: DemoNode

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-roles-'))
  ;[desk, box, ci] = ['desk', 'box', 'ci'].map(
    (name) => new DemoNode(folder, name, { VOX_MESH_LABELS: name }),
  ) as [DemoNode, DemoNode, DemoNode]
  await desk.cli(['init', '--node-id', 'desk'])
  await desk.up()
  // The mesh knows roles as soon as its leader has seen that all machines do.
  const invite = (role: string) => desk.json(invited, ['invite', '--role', role])
  await vi.waitFor(() => invite('worker'), PATIENT)
  for (const [node, role] of [
    [box, 'worker'],
    [ci, 'submitter'],
  ] as const) {
    await node.cli(['join', '-', '--node-id', node.name], (await invite(role)).invite)
    await node.up()
  }
  // guests.test.ts has the sandbox, which not every machine can make.
  for (const node of [desk, box]) await vi.waitFor(() => node.cli(['guests', 'trust', 'ci']), PATIENT)
})

afterAll(async () => {
  await Promise.all([desk, box, ci].map((node) => node?.end('SIGKILL')))
  await rm(folder, { recursive: true, force: true })
})

it('every machine sees the roles that are not the usual one, and only the admin follows the log', async () => {
  for (const node of [desk, box, ci])
    await expect
      .poll(
        async () =>
          (await node.json(nodes, ['nodes']))
            .map((one) => [one.nodeId, one.role, one.status, one.authority])
            .sort(),
        PATIENT,
      )
      .toEqual([
        ['box', 'worker', 'alive', 'none'],
        ['ci', 'submitter', 'alive', 'none'],
        ['desk', undefined, 'alive', 'leader'],
      ])
})

it('the worker runs commands of the admin and of the submitter, which reads their output', async () => {
  for (const from of [desk, ci])
    expect(await ran(from, 'box', ['echo', 'done'])).toMatchObject({ exitCode: 0, output: 'done\n' })
  const taskId = (await ci.cli(['submit', '--on', 'box', '--', 'echo', 'later'])).trim()
  await ci.cli(['wait', taskId])
  expect(await ci.cli(['logs', taskId])).toBe('later\n')
})

it('the worker gets secrets when it is named, or trusted by the machine that has them', async () => {
  await expect(box.cli(['guests', 'trust', 'box'])).rejects.toThrow('needs the role admin or submitter')
  for (const from of [desk, ci]) {
    await from.cli(['secret', 'set', 'A'], 'hf_0123456789')
    const run = (...options: string[]) =>
      from.call(['run', '--label', 'box', '--secret', 'A', ...options, '--', 'printenv', 'A'])
    const refused = await run()
    expect(refused).toMatchObject({ code: 1, out: '' })
    expect((await run('--on', 'box')).out).toBe('hf_0123456789\n')
    await from.cli(/`populi (guests .*?)`/.exec(refused.err)?.[1]?.split(' ') ?? [])
    expect((await run()).out).toBe('hf_0123456789\n')
    await from.cli(['guests', 'confine', 'box'])
    expect((await run()).code).toBe(1)
  }
})

it('`--everywhere` does not name the worker for secrets', async () => {
  const { out, err } = await desk.call(['run', '--everywhere', '--env', 'HOME', '--', 'echo', 'ran'])
  expect(out.match(/ran/g)).toHaveLength(1)
  expect(err).toContain('`populi guests trust box`')
})

it('the worker gets no folder with a .env file, unless that is ignored', async () => {
  const project = await mkdtemp(join(folder, 'project-'))
  for (const name of ['.env', '.env.example']) await writeFile(join(project, name), 'A=1\n')
  const run = (...options: string[]) =>
    desk.call(['run', '--label', 'box', '--files', ...options, '--', 'cat', '.env.example'], '', project)
  expect((await run('--dry-run')).out).toContain('secrets_need_trust')
  for (const options of [[], ['--array', '1-2'], ['--everywhere']])
    expect(await run(...options)).toMatchObject({ out: '', err: expect.stringContaining('guests trust box') })
  await writeFile(join(project, '.populiignore'), '.env\n')
  expect((await run()).out).toBe('A=1\n')
})

it('the worker gives no commands, invites nobody and orders nothing, and says what is needed', async () => {
  for (const [needed, ...command] of [
    ['admin or submitter', 'submit', '--', 'true'],
    ['admin or submitter', 'run', '--', 'true'],
    ['admin', 'invite'],
    ['admin', 'expel', 'desk', '--yes'],
    ['admin', 'admin', 'quarantine', 'desk'],
    ['admin', 'cp', 'desk:.bashrc', folder],
  ])
    await expect(box.cli(command)).rejects.toThrow(
      `ended with 4: populi: box has the role worker in its mesh, and this needs the role ${needed}\n`,
    )
  expect(await desk.cli(['admin', 'orders'])).toBe('No orders.\n')
})

it('only the admin sees the tasks of other machines, and hands tasks over', async () => {
  const ofDesk = (await desk.cli(['submit', '--on', 'box', '--name', 'mine', '--', 'sleep', '600'])).trim()
  const ofCi = (await ci.cli(['submit', '--on', 'box', '--', 'echo', 'built'])).trim()

  expect(await desk.cli(['logs', '-f', ofCi])).toBe('built\n')
  for (const node of [box, ci]) {
    await expect(node.cli(['tasks', '--mesh'])).rejects.toThrow('this needs the role admin\n')
    expect(await node.cli(['tasks', 'mine'])).toBe('No tasks.\n')
  }
  for (const command of ['logs', 'task', 'cancel']) {
    await expect(box.cli([command, ofDesk])).rejects.toThrow('this needs the role admin or submitter')
    await expect(ci.cli([command, ofDesk])).rejects.toThrow(`there is no task ${ofDesk}`)
  }
  await expect(box.cli(['queue', ofDesk, '--hold'])).rejects.toThrow('this needs the role admin or submitter')
  await expect(ci.cli(['submit', '--keeper', 'desk', '--', 'true'])).rejects.toThrow(
    'only admins hand tasks over',
  )
  await expect(desk.cli(['submit', '--keeper', 'box', '--', 'true'])).rejects.toThrow('it is no admin')
  await desk.cli(['cancel', ofDesk])
})

it('the submitter runs nothing, not even its own commands', async () => {
  await expect(desk.cli(['run', '--on', 'ci', '--', 'true'])).rejects.toThrow(
    'the node has the role submitter',
  )
  await expect(ci.cli(['lend', 'on'])).rejects.toThrow('this needs the role admin or worker')
  await expect(ci.cli(['invite'])).rejects.toThrow('this needs the role admin\n')
})

it('a worker can leave the mesh', async () => {
  expect(await box.cli(['leave', '--yes'])).toContain('box has left the mesh')
  await expect
    .poll(async () => (await desk.json(nodes, ['nodes'])).map(({ nodeId }) => nodeId).sort())
    .toEqual(['ci', 'desk'])
})
