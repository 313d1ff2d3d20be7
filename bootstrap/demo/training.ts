/** A training whose machine is killed goes on on another one, from its last checkpoint. */
import { once } from 'node:events'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { z } from 'zod'
import { CliFailure, type DemoNode } from '../testbeds/demo-node.ts'
import type { Say } from '../testbeds/form-mesh.ts'

/** Each epoch begins with the newest checkpoint. The second one never ends on the first machine. */
const TRAIN = `
mkdir -p runs/last
epoch=$(cat runs/last/epoch 2>/dev/null || echo 0)
echo "begins after epoch $epoch"
if [ "$epoch" = 0 ]; then
  echo 1 > runs/last/epoch
  exec sleep 600
fi
echo 2 > runs/last/epoch
`

const KEPT_WITHIN_MS = 120_000
const POLL_MS = 100

const tasks = z.array(z.looseObject({ taskId: z.string(), node: z.string() }))

export interface DemoTraining {
  readonly exitCode: number | null
  /** What the training printed on both machines. */
  readonly printed: readonly string[]
  /** The checkpoint that was downloaded. */
  readonly checkpoint: string
}

/** @param desk where the training is submitted. @throws CliFailure */
export async function loseTrainer(
  desk: DemoNode,
  others: readonly DemoNode[],
  say: Say,
): Promise<DemoTraining> {
  const project = await mkdtemp(join(dirname(desk.dataDir), 'project-'))
  await writeFile(join(project, 'train.sh'), TRAIN)
  // Without `--fallback`, a voter that is slow for a moment would bind the training to its machine.
  const command = ['run', '--fallback', 'local', '--checkpoint', 'runs/last', '--', 'sh', 'train.sh']
  say(`$ populi ${command.join(' ')}`)
  const child = desk.start(command, project)
  child.stdin.end()
  child.stderr.setEncoding('utf8').on('data', (text: string) => say(text.trimEnd()))
  const exited = once(child, 'exit')
  const printed: string[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    printed.push(line)
    say(`the training ${line}`)
    if (printed.length > 1) continue
    const task = tasks.parse(JSON.parse(await desk.cli(['tasks', '--json']))).at(-1)
    await checkpointOf(desk, task?.taskId ?? '')
    say(`its checkpoint is on desk; ${task?.node} is killed`)
    await others.find(({ name }) => name === task?.node)?.end('SIGKILL')
  }
  const [exitCode] = await exited
  return { exitCode, printed, checkpoint: await readFile(join(project, 'runs/last/epoch'), 'utf8') }
}

async function checkpointOf(desk: DemoNode, task: string): Promise<void> {
  const kept = join(desk.dataDir, 'files', 'checkpoints', task, 'complete', 'epoch')
  const until = performance.now() + KEPT_WITHIN_MS
  while ((await readFile(kept, 'utf8').catch(() => '')) === '') {
    if (performance.now() > until) throw new CliFailure('the checkpoint did not travel')
    await setTimeout(POLL_MS)
  }
}
