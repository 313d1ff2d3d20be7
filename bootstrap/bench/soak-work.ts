/** One round of `bench soak`: tasks of every common kind, each with a check of its result. */

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { DemoNode } from '../testbeds/demo-node.ts'
import { BenchFailure } from './bench-failure.ts'

const MEMBERS = 640
const FILES = 10
const PIPED_BYTES = 500_000
const SINGLE_TASKS = 6
export const TASKS_PER_SOAK_ROUND = MEMBERS + 2 * FILES + SINGLE_TASKS

function check(what: string, got: unknown, expected: unknown): void {
  if (got !== expected) throw new BenchFailure(`${what}: unexpected result ${String(got).slice(0, 200)}`)
}

/** An array on all machines. @param disturb begins when the first member has printed. */
export async function runSoakArray(node: DemoNode, disturb: () => Promise<void>): Promise<void> {
  const child = node.start(['run', '-q', '--array', `1-${MEMBERS}`, '--', 'printenv', 'POPULI_ARRAY_INDEX'])
  child.stdin.end()
  const disturbed = once(child.stdout, 'readable').then(disturb)
  const [out, err, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
    disturbed,
  ])
  check(`an array (${err})`, code, 0)
  // A member whose machine was lost may have printed twice.
  const printed = [...new Set(out.trim().split('\n'))]
  check('the output of an array', printed.join(), Array.from({ length: MEMBERS }, (_, at) => at + 1).join())
}

export async function runSoakCommands(node: DemoNode, on: string): Promise<void> {
  const run = ['run', '-q', '--on', on]
  const submit = async (...args: string[]): Promise<string> =>
    (await node.cli(['submit', '--on', on, ...args])).trim()
  const input = randomBytes(PIPED_BYTES / 2).toString('hex')
  check('a pipe', await node.cli([...run, '--', 'cat'], input), input)
  check('a failure', (await node.call([...run, '--', 'sh', '-c', 'exit 3'])).code, 3)
  const endless = await submit('--', 'sleep', '600')
  await node.cli(['wait', await submit('--after', await submit('--', 'true'), '--', 'true')])
  await node.cli(['cancel', endless])
  await node.cli(['status'])
}

export async function runSoakFileTasks(node: DemoNode, on: string, project: string): Promise<void> {
  const names = Array.from({ length: FILES }, () => randomBytes(8).toString('hex'))
  await rm(join(project, 'data'), { recursive: true, force: true })
  await mkdir(join(project, 'data'), { recursive: true })
  for (const name of names) await writeFile(join(project, 'data', name), name)
  const run = (...args: string[]): Promise<string> =>
    node.cli(['run', '-q', '--on', on, ...args], names.join('\n'), project)
  await run('--files', '--each', '-', '--', 'cp', 'data/{}', 'data/{}.a')
  await run('--shared-folder', '--each', '-', '--', 'cp', 'data/{}.a', 'data/{}.b')
  await run('--files', '--', 'sh', '-c', 'cat data/*.b > all')
  check('a pipeline of files', await readFile(join(project, 'all'), 'utf8'), names.toSorted().join(''))
}
