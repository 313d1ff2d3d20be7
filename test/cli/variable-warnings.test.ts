import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { cli } from './support.ts'

async function warnedOf(args: readonly string[], files: Record<string, string> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'populi-variables-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const env = { SEED: 'hunter2', HOME: '/home/anna', CUDA_VISIBLE_DEVICES: '0' }
  const { code, err } = await cli(['submit', '--files', ...args], { cwd, env })
  expect(code).toBe(0)
  expect(err).not.toContain('hunter2')
  return /seems to read (.*), but gets no variables/.exec(err)?.[1]
}

it.each([
  [['python3', 'a.py'], { 'a.py': 'os.environ.get("SEED", os.getenv("UNSET"))' }],
  [['python3', 'a.py'], { 'a.py': 'import b', 'b.py': "os.environ['SEED']" }],
  [['sh', '-c', 'sh a.sh'], { 'a.sh': 'SEED=$SEED; echo $SEED $HOME $CUDA_VISIBLE_DEVICES' }],
  [['make'], { Makefile: 'all:\n\techo $(SEED)' }],
  [['sh', '-c', 'echo $SEED'], {}],
])('%j is warned of a variable that only this shell has', async (argv, files) => {
  expect(await warnedOf(['--', ...argv], files)).toBe('SEED')
})

it.each([
  [['--env', 'SEED=1', '--', 'sh', '-c', 'echo $SEED']],
  [['--env', 'SEED', '--', 'sh', '-c', 'echo $SEED']],
  [['--', 'sh', '-c', 'SEED=1; echo $SEED']],
  [['--', 'sh', '-c', 'for SEED in 1 2; do echo $SEED; done']],
])('%j gets no warning', async (args) => {
  expect(await warnedOf(args)).toBeUndefined()
})
