/** Real nodes and real commands, on made-up files of the kernel. */
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { AmdTree, deviceOf, GiB, MiB } from '../gpu/amd-tree.ts'
import { PATIENT } from './support/conditions.ts'
import { TestMesh, typedIn } from './support/mesh.ts'

const UUID = 'GPU-5c88007d760374f3'
const SHOW = `echo "$$ \${ROCR_VISIBLE_DEVICES-unset} [\${HIP_VISIBLE_DEVICES-unset}] \${DRI_PRIME-unset}"`
const gpusShape = z.array(
  z.looseObject({
    nodeId: z.string(),
    gpus: z.array(
      z.looseObject({ state: z.string(), reason: z.string().nullish(), heldBy: z.string().nullish() }),
    ),
  }),
)

describe('2 real nodes, one with two AMD cards, an APU and a desktop', () => {
  const tree = new AmdTree()
  let mesh: TestMesh

  beforeAll(async () => {
    tree
      .card(0)
      .card(1, { uniqueId: UUID.slice(4) })
      .card(2, { apu: { vram: GiB, gtt: 8 * GiB, pool: 8 * GiB } })
    tree.draws(1, 'kwin_wayland', 0, 280 * MiB)
    const env = { POPULI_GPU_SYSTEM_ROOT: tree.root, POPULI_GPU_LOOK_EVERY_MS: '300' }
    // A library that cannot be loaded must not hide the cards.
    mesh = await TestMesh.form(['desk', 'attic'], (name) =>
      name === 'attic' ? { ...env, POPULI_NVML_LIBRARY: join(tree.root, 'dev/kfd') } : {},
    )
    await vi.waitFor(async () => expect(await states()).toEqual(['free', 'free']), PATIENT)
  })

  afterAll(async () => {
    await mesh.end()
    tree.remove()
  })

  /** As desk knows them. */
  async function states(): Promise<readonly string[]> {
    const nodes = await mesh.get('desk').json(gpusShape, ['gpus'])
    const { gpus = [] } = nodes.find(({ nodeId }) => nodeId === 'attic') ?? {}
    return gpus.map(({ state, reason, heldBy }) =>
      state === 'foreign' ? `foreign ${heldBy}` : state === 'withheld' ? `${reason}` : state,
    )
  }

  const typed = (line: string, ...more: string[]) =>
    typedIn(mesh.folder, mesh.get('desk'), [...line.split(' '), ...more])

  /** A command that shows its variables, and runs until it is released. */
  async function holding(options: string) {
    const gate = `gate-${crypto.randomUUID()}`
    const script = `${SHOW}; until [ -e ${join(tree.root, gate)} ]; do sleep 0.05; done`
    const child = mesh.get('desk').start([...`run -q --on attic ${options} -- sh -c`.split(' '), script])
    child.stdin.end()
    const closed = once(child, 'close')
    const [line] = await once(createInterface(child.stdout), 'line')
    const [pid, ...variables] = String(line).split(' ')
    const end = (): Promise<unknown> => {
      tree.write('', { [gate]: '' })
      return closed
    }
    return { pid: Number(pid), sees: variables.join(' '), end }
  }

  it('two tasks get different cards and see only their own, a third gets none, and one without GPUs sees none', async () => {
    const tasks = await Promise.all([holding('--gpus 1'), holding('--gpu-kind amd')])
    onTestFinished(async () => void (await Promise.all(tasks.map(({ end }) => end()))))
    expect(tasks.map(({ sees }) => sees).sort()).toEqual([
      '0 [0] pci-0000_03_00_0!',
      `${UUID} [0] pci-0000_04_00_0!`,
    ])
    // Until the worker's next record arrives, the cards count as held for those tasks.
    let third = await typed('run --gpus 1 --no-wait -- true')
    while (third.err.includes('held for a task')) third = await typed('run --gpus 1 --no-wait -- true')
    expect(third.err).toContain('leased to other tasks')
    const plain = await typed('run -q --on attic --env HIP_VISIBLE_DEVICES=0 -- sh -c', SHOW)
    expect(plain.out).toMatch(/^\d+ unset \[\] unset\n$/)
    await Promise.all(tasks.map(({ end }) => end()))
    expect((await typed('run -q --gpus 2 -- sh -c', SHOW)).out).toContain(` 0,${UUID} [0,1] unset`)
  })

  it('a task for NVIDIA fails at once, and names the option', async () => {
    const { err } = await typed('run --gpu-kind nvidia -- true')
    const [taskId] = /\d{6,}/.exec(err) ?? []
    expect((await typed(`explain ${taskId}`)).out).toContain('attic has 2 of `--gpu-kind amd`')
  })

  it('a card that KFD still lists for an ended task is withheld until it is removed there', async () => {
    const task = await holding('--gpus 1')
    tree.computes(task.pid, 'sh', 0, GiB)
    await task.end()
    expect(await mesh.get('attic').cli(['status', '--json'])).toContain(`pid ${task.pid} with 1024 MiB`)
    await expect.poll(states).toEqual(['gpu_not_quiet', 'free'])
    tree.ends(task.pid)
    await expect.poll(states).toEqual(['probation', 'free'])
    await mesh.get('attic').cli(['gpus', 'release', '0000:03'])
  })

  it('a card that the account may not open takes no task, and `populi gpus` names the group', async () => {
    tree.remove('dev/kfd')
    await expect.poll(states).toEqual(['gpu_no_access', 'gpu_no_access'])
    expect((await typed('gpus')).out).toContain('usermod -aG render')
    tree.write('dev', { kfd: '' })
    await expect.poll(states).toEqual(['free', 'free'])
  })

  it('a small notebook of the owner blocks its card, and so does memory of another account', async () => {
    tree.computes(process.pid, 'python3', 0, 200 * MiB)
    const task = await holding('--gpus 1')
    expect(task.sees).toContain(UUID)
    await task.end()
    tree.write(deviceOf(1), { mem_info_vram_used: 9 * GiB })
    await expect
      .poll(states)
      .toEqual([`foreign ${process.pid} python3`, 'foreign a program that the driver does not name'])
  })

  it('`populi gpus --capture` needs no node, and replaces no file', async () => {
    const capture = () => typedIn(mesh.folder, mesh.fresh('new'), ['gpus', '--capture', 'gpus.json'])
    expect((await capture()).code).toBe(0)
    expect(JSON.parse(readFileSync(join(mesh.folder, 'gpus.json'), 'utf8'))).toMatchObject({ format: 1 })
    expect(existsSync(join(mesh.folder, 'new'))).toBe(false)
    expect((await capture()).err).toContain('it exists already')
  })
})
