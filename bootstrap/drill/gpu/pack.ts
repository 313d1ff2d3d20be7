/** Packs the GPU drill with the released program and its Node.js, for a machine without a clone or a network. */
import { cp, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'rolldown'
import { choosePlatforms, HASHED_NODE } from '../../release/platforms.ts'
import { makeTree } from '../../release/program-tree.ts'
import { tool } from '../../release/tool.ts'
import { DrillFailure } from '../drill-failure.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NAME = 'populi-gpu-drill'
const BYTES_MAX = 50_000_000
const LAUNCHER = `#!/bin/sh
folder=$(dirname "$(readlink -f -- "$0")")
exec "$folder/bin/node" "$folder/drill/main.js" "$@"
`

/** @returns how to run it. @throws DrillFailure */
export async function packGpuDrill(path: string): Promise<string> {
  const platform = choosePlatforms(['here']).find(({ os }) => os === 'linux')
  if (platform === undefined)
    throw new DrillFailure('there is no package for Linux on this kind of processor')
  const stage = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const tree = join(stage, NAME)
  try {
    await tool('npm', ['run', 'build'], { cwd: ROOT })
    await makeTree(ROOT, tree, platform, HASHED_NODE)
    const input = join(import.meta.dirname, 'packed-main.ts')
    await build({ input, platform: 'node', output: { file: join(tree, 'drill/main.js') } })
    await cp(join(import.meta.dirname, 'programs'), join(tree, 'drill/programs'), { recursive: true })
    await writeFile(join(tree, 'run'), LAUNCHER, { mode: 0o755 })
    // With gzip, Node.js alone comes close to the limit.
    await tool('tar', ['-cJf', path, '-C', stage, NAME], { env: { ...process.env, XZ_OPT: '-1 -T0' } })
  } finally {
    await rm(stage, { recursive: true, force: true })
  }
  const { size } = await stat(path)
  if (size > BYTES_MAX) throw new DrillFailure(`${path} has ${size} bytes, and may have ${BYTES_MAX}`)
  return `${path} has ${Math.ceil(size / 1e6)} MB. Unpack it on the machine with the card, and type ${NAME}/run`
}
