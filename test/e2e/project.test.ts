import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'

describe('2 real nodes run the commands of a folder with a populi.project.toml', () => {
  let mesh: TestMesh
  let folder: string
  let runs = 0

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b'], { POPULI_LEASE_TTL_MS: '30000' })
  })

  afterAll(() => mesh.end())

  beforeEach(async () => {
    runs += 1
    folder = join(mesh.folder, `project-${runs}`)
    await mkdir(join(folder, 'src'), { recursive: true })
    await writeFile(join(folder, 'lock'), '1')
  })

  const project = (lines: string): Promise<void> => writeFile(join(folder, 'populi.project.toml'), lines)

  const run = (script: string, cwd = folder) => populi(['sh', '-c', script], cwd)

  async function populi(command: readonly string[], cwd = folder) {
    const child = mesh.get('a').start(['run', '-q', '--', ...command], cwd)
    child.stdin.end()
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { code, out, err }
  }

  it('the folder goes along from a subfolder, and what the command makes there comes home', async () => {
    await project('on = "b"\nenv = { STEPS = "3" }')
    await writeFile(join(folder, 'src', 'in.txt'), 'text')
    const ran = await run('cat in.txt ../lock; echo $STEPS; echo made > made.txt', join(folder, 'src'))
    expect(ran).toStrictEqual({ code: 0, out: 'text13\n', err: '' })
    expect(await readFile(join(folder, 'src', 'made.txt'), 'utf8')).toBe('made\n')
  })

  it('the setup runs only when it or a named file has changed, and leaves standard output clean', async () => {
    const setup = (text: string) => project(`on = "b"\nsetup = "${text}"\nsetup-when = ["lock"]`)
    const told = (text: string) => `populi: setup: ${text}\nready\n`
    await setup('echo ready')
    expect(await run('echo 1')).toStrictEqual({ code: 0, out: '1\n', err: told('echo ready') })
    expect(await run('echo 2', join(folder, 'src'))).toStrictEqual({ code: 0, out: '2\n', err: '' })
    await writeFile(join(folder, 'other'), '2')
    expect(await run('echo 3')).toStrictEqual({ code: 0, out: '3\n', err: '' })
    await writeFile(join(folder, 'lock'), '2')
    expect(await run('echo 4')).toStrictEqual({ code: 0, out: '4\n', err: told('echo ready') })
    await setup('pwd >/dev/null; echo ready')
    expect(await run('echo 5')).toStrictEqual({
      code: 0,
      out: '5\n',
      err: told('pwd >/dev/null; echo ready'),
    })
  })

  it('the setup runs again when what it had made is gone, and not for what belongs to the machine', async () => {
    await writeFile(join(folder, '.gitignore'), 'build\n')
    const setup = (name: string) => `mkdir -p ${name} && touch ${name}/made`
    const told = (name: string) => `populi: setup: ${setup(name)}\n`
    const list = (name: string) => run(`ls ${name}`)
    for (const name of ['node_modules', 'build']) {
      await project(`on = "b"\nsetup = "${setup(name)}"`)
      expect(await list(name)).toStrictEqual({ code: 0, out: 'made\n', err: told(name) })
      expect(await list(name)).toStrictEqual({ code: 0, out: 'made\n', err: '' })
    }
    await rm(join(folder, 'build'), { recursive: true })
    expect(await list('build')).toStrictEqual({ code: 0, out: 'made\n', err: told('build') })
  })

  it('the setup runs again after a different one, also if its own task has ended later', async () => {
    const [place, gate] = [`${folder}.place`, `${folder}.gate`]
    await project(`on = "b"\nsetup = "cp lock ${place}"\nsetup-when = ["lock"]`)
    const first = run(`touch ${gate}; while [ -e ${gate} ]; do sleep 0.05; done`)
    await expect.poll(() => existsSync(gate)).toBe(true)
    await writeFile(join(folder, 'lock'), '2')
    expect(await run(`cat ${place}`)).toMatchObject({ out: '2' })
    await rm(gate)
    await first
    await writeFile(join(folder, 'lock'), '1')
    expect(await run(`cat ${place}`)).toMatchObject({ out: '1' })
  })

  it('a program of a virtual environment runs when the setup makes it there', async () => {
    const environment = join(folder, '.venv')
    await mkdir(join(environment, 'bin'), { recursive: true })
    await writeFile(join(environment, 'pyvenv.cfg'), '')
    const program = ['.venv/bin/tool']
    await project('on = "b"\nno-environment = true')
    const refused = await populi(program)
    expect(refused).toMatchObject({ code: 2, out: '' })
    expect(refused.err).toMatch('populi: .venv is specific to this machine and is not copied\n')
    await project(`
on = "b"
setup = '''
mkdir -p .venv/bin
touch .venv/pyvenv.cfg
printf '#!/bin/sh\\necho made there\\n' > .venv/bin/tool
chmod +x .venv/bin/tool
'''`)
    for (let time = 1; time <= 2; time += 1)
      expect(await populi(program)).toMatchObject({ code: 0, out: 'made there\n' })
  })

  it('a setup that fails gives its exit code, and runs again the next time', async () => {
    await project('on = "b"\nsetup = "echo broken; exit 3"')
    const failed = {
      code: 3,
      out: '',
      err: 'populi: setup: echo broken; exit 3\nbroken\npopuli: the setup failed with exit code 3, so the command was not started\n',
    }
    expect(await run('echo never')).toStrictEqual(failed)
    expect(await run('echo never')).toStrictEqual(failed)
  })
})
