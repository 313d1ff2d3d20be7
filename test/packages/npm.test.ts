/** The npm package with the oldest Node.js that it accepts: two nodes form a mesh, and one runs commands on the other. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, inject, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }

const OLDEST_NODE = `${manifest.engines.node.replace('>=', '')}.0.0`

const run = promisify(execFile)
const nodes: ChildProcess[] = []
let home = ''
let env: NodeJS.ProcessEnv = {}

beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'populi-npm-'))
  const places = [join(home, 'prefix/bin'), dirname(process.execPath), process.env['PATH']]
  env = { ...process.env, HOME: home, PATH: places.join(delimiter) }
})

afterEach(async () => {
  await Promise.all(
    nodes.map((node) => {
      node.kill()
      return once(node, 'close')
    }),
  )
  await rm(home, { recursive: true, force: true })
})

/** Starts a node on free ports, and waits until it is ready. */
async function up(name: string, args: readonly string[], input = ''): Promise<void> {
  const ports = ['--peer-port=0', '--facade-port=0']
  const own = ['--data-dir', join(home, name), 'up', '--json', '--no-service', '--lend', `--node-id=${name}`]
  const node = spawn('populi', [...own, ...ports, ...args], { env, stdio: ['pipe', 'pipe', 'ignore'] })
  nodes.push(node)
  node.stdin.end(input)
  for await (const line of createInterface(node.stdout)) if (line.includes('"ready"')) return
  throw new Error(`${name} ended before it was ready`)
}

test('npm install -g', async () => {
  const release = inject('release')
  const [file = ''] = (await readdir(release)).filter((name) => name.endsWith('.tgz'))
  const packages = [join(release, file), `node-linux-${process.arch}@${OLDEST_NODE}`]
  await run('npm', ['install', '--global', '--prefix', join(home, 'prefix'), ...packages], { env })
  expect((await run('node', ['--version'], { env })).stdout).toBe(`v${OLDEST_NODE}\n`)

  const cwd = join(home, 'project')
  await mkdir(cwd)
  await up('desk', ['--new'])
  const desk = (...args: readonly string[]) =>
    run('populi', ['--data-dir', join(home, 'desk'), ...args], { env, cwd })
  await up('attic', ['--join', '-'], (await desk('invite')).stdout)
  const variable = ['--env', 'WORDS=from desk']
  await expect
    .poll(() => desk('run', '--on', 'attic', ...variable, '--', 'sh', '-c', 'echo $WORDS').catch(String))
    .toMatchObject({ stdout: 'from desk\n' })

  await writeFile(join(cwd, 'question'), '42')
  await desk('run', '--on', 'attic', '--files', '--', 'cp', 'question', 'answer')
  expect(await readFile(join(cwd, 'answer'), 'utf8')).toBe('42')
})
