/** The package as it is published: a program imports the result of `npm run build` by its name and runs it. */
import { execFile } from 'node:child_process'
import { chmod, cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'

const run = promisify(execFile)
const root = fileURLToPath(new URL('../../', import.meta.url))
let folder = ''

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-package-'))
  await run(process.execPath, [join(root, 'bootstrap/build/main.ts'), join(folder, 'dist')])
  await cp(join(root, 'package.json'), join(folder, 'package.json'))
  // Nothing but what package.json asks for is there, and no types of other packages.
  await mkdir(join(folder, 'node_modules'))
  for (const name of ['classic-level', 'node-gyp-build', 'koffi', '@koromix'])
    await symlink(join(root, 'node_modules', name), join(folder, 'node_modules', name))
  await mkdir(join(folder, 'program'))
})

afterAll(() => rm(folder, { recursive: true, force: true }))

test('a program imports it by its name, and runs a function here and one in a host', async () => {
  await writeFile(join(folder, 'program/double.js'), 'export default ({ value }) => 2 * value')
  await writeFile(
    join(folder, 'program/main.js'),
    `import { createNode, initNode, silentLogger, TaskError } from 'populi-mesh'
    const dataDir = process.argv[2]
    await initNode({ dataDir, nodeId: 'alone' })
    const node = await createNode({
      dataDir,
      settings: { peerPort: 0, facadePort: 0 },
      functions: { double: new URL('./double.js', import.meta.url), half: ({ value }) => value / 2 },
      logger: silentLogger,
    })
    const value = async (call) => (await node.submit(call)).result
    const values = [
      await value({ function: 'double', input: { value: 21 } }),
      await value({ function: 'half', input: { value: 21 } }),
      await value({ command: ['true'] }),
      await value({ function: 'absent', input: null }).catch((error) => error instanceof TaskError && error.reason),
    ]
    await node.close()
    console.log(JSON.stringify(values))`,
  )
  const argv = [join(folder, 'program/main.js'), join(folder, 'data')]
  const { stdout } = await run(process.execPath, argv)
  expect(JSON.parse(stdout)).toEqual([42, 10.5, { exitCode: 0 }, 'no_eligible_node'])
})

test('its types are those of the sources', async () => {
  await writeFile(
    join(folder, 'program/typed.ts'),
    `import { createNode, type EmbeddedNode, type FunctionContext, type MeshTask } from 'populi-mesh'
    const node: EmbeddedNode = await createNode({ dataDir: 'x', settings: { leaseTtlMs: 2000, preset: 'wan' } })
    node.handle('add', ({ a, b }: { a: number; b: number }, { signal }: FunctionContext) => (signal.aborted ? 0 : a + b))
    const sum: MeshTask<number> = await node.submit<number>({ function: 'add', input: { a: 1, b: 2 } })
    const value: number = await sum.result
    const { exitCode } = await (await node.submit({ command: ['true'] })).result
    // @ts-expect-error: a setting has a type
    await createNode({ dataDir: 'x', settings: { leaseTtlMs: '2000' } })
    export { exitCode, value }`,
  )
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2024']
  const { stdout } = await run(
    join(root, 'node_modules/.bin/tsc'),
    [
      ...options,
      '--types',
      'node',
      '--typeRoots',
      join(root, 'node_modules/@types'),
      join(folder, 'program/typed.ts'),
    ],
    { cwd: folder },
  ).catch((failure: { stdout: string }) => failure)
  expect(stdout).toBe('')
})

test('the command line starts', async () => {
  const { stdout } = await run(process.execPath, [join(folder, 'dist/cli/main.js'), 'version', '--json'])
  expect(JSON.parse(stdout)).toMatchObject({ version: expect.any(String) })
  const plain = await run(process.execPath, [join(folder, 'dist/cli/main.js'), 'version'])
  expect(plain.stdout).toBe(`populi ${JSON.parse(stdout).version}\n`)
})

test('an option of a command never reaches Node.js', async () => {
  const program = join(folder, 'dist/cli/main.js')
  await chmod(program, 0o755)
  const args = ['--data-dir', join(folder, 'none'), 'run', 'uv', 'run', '--env-file', '.absent', 'x']
  await expect(run(program, args)).rejects.toMatchObject({ stderr: expect.stringMatching(/^populi: /) })
})
