/** `populi doctor --test`: proves a machine with real tasks. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LIST_MARKED_PROCESSES_SCRIPT } from '../../../../os/index.ts'
import { testGpus } from './gpus.ts'
import { failedTask, type Machine, runTestTask, type TestResult } from './test-task.ts'

export { holdAllocation } from './gpus.ts'
export type { TestResult }

export async function testMachine(machine: Machine): Promise<readonly TestResult[]> {
  const files = await testFiles(machine)
  // If no task runs here, the other tests would only repeat the reason.
  if (files.outcome === 'failed') return [files]
  return [files, await testCancel(machine), ...(await testGpus(machine))]
}

async function testFiles(machine: Machine): Promise<TestResult> {
  const path = await realpath(await mkdtemp(join(tmpdir(), 'populi-test-')))
  try {
    const text = randomUUID()
    await writeFile(join(path, 'input'), text)
    const folder = { path, also: [], deletes: false }
    const { view: task } = await runTestTask(machine, { argv: ['sh', '-c', 'cat input > result'], folder })
    if (task?.state !== 'completed') return failedTask(machine, 'files', task)
    if ((await readFile(join(path, 'result'), 'utf8').catch(() => undefined)) !== text)
      return failedTask(
        machine,
        'files',
        task,
        task.folder?.home?.error?.message ?? 'its result has not arrived',
      )
    return {
      kind: 'files',
      outcome: 'passed',
      text: `a task on ${machine.node} with files in both directions`,
    }
  } finally {
    await rm(path, { recursive: true, force: true })
  }
}

/** A shell with a child that ignores SIGTERM, and an orphan. All have the variable in `$0`. */
const TREE = `export "$0"; (trap '' TERM; exec sleep 200) & (sleep 200 >/dev/null &); echo; wait`

async function testCancel(machine: Machine): Promise<TestResult> {
  const mark = `DOCTOR_TEST=${randomUUID()}`
  const task = await runTestTask(machine, { argv: ['sh', '-c', TREE, mark] }, async () => undefined)
  if (task.view?.state !== 'cancelled') return failedTask(machine, 'cancel', task.view)
  const { view, line } = await runTestTask(machine, {
    argv: ['sh', '-c', LIST_MARKED_PROCESSES_SCRIPT, mark],
  })
  if (view?.state !== 'completed') return failedTask(machine, 'cancel', view)
  if (line) return failedTask(machine, 'cancel', task.view, `the processes ${line} still run`)
  return {
    kind: 'cancel',
    outcome: 'passed',
    text: `a cancel that ends a tree of processes on ${machine.node}`,
  }
}
