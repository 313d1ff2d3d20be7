import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { cli } from './support.ts'

async function warnedOf(args: readonly string[], files: Record<string, string> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'populi-variables-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), text)
  }
  const env = { RATE: 'hunter2', APP_LR: '3', HOME: '/home/anna', CUDA_VISIBLE_DEVICES: '0' }
  const { code, err } = await cli(['submit', '--files', ...args], { cwd, env })
  expect(code).toBe(0)
  expect(err).not.toContain('hunter2')
  return /seems to read (.*), but gets no variables/.exec(err)?.[1]
}

it.each([
  [['python3', 'a.py'], { 'a.py': 'os.environ.get("RATE", os.getenv("UNSET"))' }],
  [['python3', 'a.py'], { 'a.py': 'import b', 'b.py': "os.environ['RATE']" }],
  [['sh', '-c', 'sh a.sh'], { 'a.sh': 'RATE=$RATE; echo $RATE $HOME $CUDA_VISIBLE_DEVICES' }],
  [['python3', '-m', 'src.a'], { 'src/a.py': 'from src import b', 'src/b.py': 'getenv("RATE")' }],
  [['make'], { Makefile: 'all:\n\t./run.sh', 'run.sh': 'python3 src/a.py', 'src/a.py': 'getenv("RATE")' }],
  [['make'], { Makefile: 'all:\n\techo $(RATE)' }],
  [['python3', 'a.py'], { 'a.py': 'click.option(envvar="RATE")' }],
  [['sh', '-c', 'echo $RATE'], {}],
])('%j is warned of a variable that only this shell has', async (argv, files) => {
  expect(await warnedOf(['--', ...argv], files)).toBe('RATE')
})

it('warns of the variables that a script reads by their prefix', async () => {
  expect(await warnedOf(['--', 'python3', 'a.py'], { 'a.py': 'name.startswith("APP_")' })).toBe('APP_LR')
})

it('warns of a seed that only an interpreter reads', async () => {
  const { err } = await cli(['submit', '--', 'python3'], { env: { PYTHONHASHSEED: '1' } })
  expect(err).toContain('seems to read PYTHONHASHSEED')
})

it.each([
  ['TZ', 'Asia/Tokyo', true],
  ['TZ', 'UTC', false],
  ['LC_ALL', 'C', true],
  ['LC_ALL', 'en_US.UTF-8', false],
])('%s=%s, which any program may read, is named: %s', async (name, value, isNamed) => {
  const { err } = await cli(['submit', '--', 'sort'], { env: { [name]: value } })
  expect(err.includes(`seems to read ${name}`)).toBe(isNamed)
})

it.each([
  [['--env', 'RATE=1', '--', 'sh', '-c', 'echo $RATE']],
  [['--env', 'RATE', '--', 'sh', '-c', 'echo $RATE']],
  [['--', 'sh', '-c', 'RATE=1; echo $RATE']],
  [['--', 'sh', '-c', 'for RATE in 1 2; do echo $RATE; done']],
])('%j gets no warning', async (args) => {
  expect(await warnedOf(args)).toBeUndefined()
})
