import { expect, test } from 'vitest'
import { commandTree } from '../../bootstrap/release/manual.ts'
import { flattenCommandTree, metadataByCommand } from '../../src/cli/index.ts'
import { cli } from './support.ts'

test('--help fits on one screen, has the commands of the tutorial, and no line is wider than it', async () => {
  const lines = (await cli(['--help'], { columns: 80 })).out.split('\n')
  expect(lines.length).toBeLessThanOrEqual(24)
  expect(lines.at(-2)).toContain('`populi --help --all`')
  const first = lines.flatMap((line) => /^ {2}(\S+)/.exec(line)?.[1] ?? [])
  expect(first.join(' ')).toBe(
    'up down invite join status nodes gpus top doctor run shell submit logs wait cancel tasks',
  )
  expect(lines.filter((line) => line.length > 80 || line.includes('__complete'))).toEqual([])
})

test('every command has a group and a short summary, and its declarations name what it has', async () => {
  const program = commandTree()
  const flaws: string[] = []
  for (const command of flattenCommandTree(program).slice(1)) {
    const { usualOptions = [], values = {}, loadOptions } = metadataByCommand.get(command) ?? {}
    await loadOptions?.()
    const known = [
      ...command.options.map(({ long }) => long),
      ...command.registeredArguments.map((one) => one.name()),
    ]
    const unknown = [...usualOptions, ...Object.keys(values)].filter((name) => !known.includes(name))
    if (unknown.length > 0) flaws.push(`${command.name()} has no ${unknown}`)
    if (command.parent === program && command.helpGroup() === '') flaws.push(`${command.name()} has no group`)
    if (!/^.{1,65}$/.test(command.summary()))
      flaws.push(`${command.name()} needs a summary of at most 65 characters`)
  }
  expect(flaws).toEqual([])
})

test.each([
  ['up', '--peer-port'],
  ['run', '--min-cuda'],
  ['submit', '--min-cuda'],
  ['schedule add', '--min-cuda'],
])('%s --help leaves %s to --all, and says so', async (name, rare) => {
  const { out } = await cli([...name.split(' '), '--help'])
  expect(out).toContain('\n  --on <')
  expect(out).not.toContain(`\n  ${rare}`)
  expect(out).toContain(`\`populi ${name} --help --all\` shows`)
  for (const line of [
    `${name} --help --all`,
    `${name} --all -h`,
    `help ${name} --all`,
    `help --all ${name}`,
  ]) {
    const all = await cli(line.split(' '))
    expect(all).toMatchObject({ code: 0, out: expect.stringContaining(`\n  ${rare}`) })
    expect(all.out).not.toContain('--help --all')
  }
})

test.each([
  ['ps', 'tasks'],
  ['help ps', 'tasks'],
  ['ps --help', 'tasks'],
  ['start', 'up'],
  ['list', 'nodes` or `populi tasks'],
  ['remove attic', 'admin retire attic` or `populi secret remove attic` or `populi schedule remove attic'],
  ['ps -a', 'tasks --all'],
  ['ls', 'nodes` or `populi tasks'],
  ['kill -9 42 43', 'cancel 42 43'],
  ['--profile lab stop 42', 'cancel --profile lab 42'],
  ['stop --data-dir /d', 'down --data-dir /d'],
  ['stop attic', 'cancel attic` or `populi drain attic'],
  ['stop last', 'cancel last'],
  ['stop --all', 'cancel --all'],
  ['unquarantine attic', 'admin quarantine attic --off'],
  ['undrain attic', 'admin maintenance attic --off'],
  ['quarantine attic --off', 'admin quarantine attic --off'],
])('populi %s does nothing, and names populi %s', async (typed, meant) => {
  const { code, out, err } = await cli(typed.split(' '))
  expect({ code, out }).toStrictEqual({ code: 2, out: '' })
  expect(err).toContain(`hint: Did you mean \`populi ${meant}\`? \`populi --help\``)
})

test.each([
  ['admin unfreeze desk', '`populi admin freeze desk --off`? `populi admin --help`'],
  ['admin unquarantine desk', '`populi admin quarantine desk --off`?'],
  ['schedule ls', '`populi schedule list`?'],
  ['schedule rm x', '`populi schedule remove x`?'],
  ['help schedule ad', 'add?'],
  ['hlep', 'help?'],
  ['-v', '--version?'],
])('populi %s is answered with: Did you mean %s', async (typed, meant) => {
  const err = expect.stringContaining(`Did you mean ${meant}`)
  expect(await cli(typed.split(' '))).toStrictEqual({ code: 2, out: '', err })
})
