/** What makes the command line start fast must not change what it does (ADR 0109). */
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import { expect, onTestFinished, test } from 'vitest'
import { splitIntoCachedScript } from '../../bootstrap/build/cached-script.ts'
import { typedCommandName } from '../../src/cli/cli.ts'
import { runCachedScript, saveCompiledCode } from '../../src/cli/code-cache.ts'
import { buildProgram, Cli, flattenCommandTree } from '../../src/cli/index.ts'
import { FEATURES } from '../../src/features/index.ts'

const commandsFor = (typed?: string): readonly Command[] =>
  buildProgram(new Cli({} as never, { version: '' } as never, FEATURES), () => undefined, false, typed)
    .commands

test('each command can be declared without the others, and keeps its subcommands and options', () => {
  const outline = (command: Command) =>
    flattenCommandTree(command).map((one) => [one.name(), ...one.options.map(({ flags }) => flags)])
  for (const command of commandsFor().filter((one) => !['completion', '__complete'].includes(one.name()))) {
    const declared = commandsFor(command.name())
    expect.soft(declared.length, command.name()).toBe(command.name() === 'run' ? 2 : 1)
    expect(declared.map(outline)).toContainEqual(outline(command))
  }
})

test.each(['help', '__complete', 'stauts', 'constructor'])('`populi %s` sees all commands', (typed) => {
  expect(commandsFor(typed)).toHaveLength(commandsFor().length)
})

test.each([
  ['--profile run --json --data-dir=x status', 'status'],
  ['--help run', '--help'],
  ['--data-dir run', undefined],
])('the typed command of `populi %s` is %s', (line, name) => {
  expect(typedCommandName(line.split(' '))).toBe(name)
})

function createScript() {
  const folder = mkdtempSync(join(tmpdir(), 'populi-code-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  writeFileSync(join(folder, 'a.js'), '({ run() { return 1 }, wait() { return 2 } })')
  const cache = join(folder, 'a.js.cache')
  let starts = 0
  const start = (command: 'run' | 'wait', cacheFolder = folder): number => {
    // A new URL keeps V8 from reusing the script that it has in memory.
    const url = new URL(`?${starts++}`, pathToFileURL(join(folder, 'a.js')))
    const result = (runCachedScript(url, cacheFolder) as Record<typeof command, () => number>)[command]()
    saveCompiledCode(command)
    return result
  }
  const commands = () => readFileSync(cache, 'latin1').split('\n')[0]?.split(' ').slice(2)
  return { cache, start, commands }
}

test('each command adds its functions to the code cache once', () => {
  const { cache, start, commands } = createScript()
  start('run')
  const { size } = statSync(cache)
  expect([start('wait'), start('run')]).toEqual([2, 1])
  expect(commands()).toEqual(['run', 'wait'])
  expect(statSync(cache).size).toBeGreaterThan(size + ' wait'.length)
})

test.each([0, 100])('a code cache that was cut to %i bytes is replaced', (bytes) => {
  const { cache, start, commands } = createScript()
  start('run')
  truncateSync(cache, bytes)
  expect(start('wait')).toBe(2)
  expect(commands()).toEqual(['wait'])
})

test('a code cache with damaged bytes is replaced', () => {
  const { cache, start, commands } = createScript()
  start('run')
  writeFileSync(cache, readFileSync(cache).fill(0, 100))
  expect(start('wait')).toBe(2)
  expect(commands()).toEqual(['wait'])
})

test('a command works when the code cache cannot be written', () => {
  const { cache, start } = createScript()
  expect(start('run', join(cache, 'absent'))).toBe(1)
})

test.each([
  ['let a = 1;', 'must be a constant'],
  ['import { a } from "./b.js";', 'may import'],
  ['const a = (path) => import(path);', 'may import'],
])('the build refuses `%s`, which a script cannot do as a module does', (line, error) => {
  expect(() => splitIntoCachedScript(`${line}\nexport { a as b };`)).toThrow(error)
})
