/** Tasks of a busy machine for its history: varied commands, machines and results, and a few large arrays. */
import { type NodeId, present, Random, taskId, unixMs } from '../../src/base/index.ts'
import { TaskHistory } from '../../src/features/anywhere/node/index.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { BenchFailure } from './bench-failure.ts'

/** Only the oldest task has this name, so every history has it once, at the far end. */
export const RARE_NAME = 'quokka'
/** A task every minute fills 69 of the 90 days that are kept with 100,000 tasks. */
const EVERY_MS = 60_000
const ARRAY_EVERY = 20_000
const ARRAY_MEMBERS = 4000
const DAY_MS = 86_400_000
const ADDED_AT_ONCE = 5000

const NODES = ['desk', 'nas', 'rig-1', 'rig-2', 'laptop']
const MODELS = ['resnet50', 'llama-3-8b', 'whisper-large', 'vit-base', 'unet', 'bert-de']
const NAMES = [undefined, undefined, undefined, 'nightly', 'baseline', 'ablation', 'Übersetzung']

/** Writes the history of a node that is not running. @returns the id of the oldest task. */
export function fillHistory(path: string, count: number): string {
  const warn = (details: unknown): never => {
    throw new BenchFailure(`${path} could not be filled: ${String((details as { err: unknown }).err)}`)
  }
  const history = new TaskHistory({
    path,
    clockHistory: { measureAge: (stamp: number) => Date.now() - stamp },
    logger: { warn },
  })
  const tasks = [...pastTasks(count, Date.now())].reverse()
  for (let at = 0; at < tasks.length; at += ADDED_AT_ONCE) history.add(tasks.slice(at, at + ADDED_AT_ONCE))
  history.close()
  return present(tasks[0], 'the oldest task').taskId
}

/** The newest first. A shorter list is the beginning of a longer one, except for `RARE_NAME`. */
function* pastTasks(count: number, nowUnixMs: number): Generator<TaskView> {
  const random = new Random(1)
  for (let at = 1; at <= count; at += 1) {
    const task = drawTask(random, nowUnixMs - at * EVERY_MS, nowUnixMs)
    if (at === count) yield { ...task, name: RARE_NAME }
    else if (at % ARRAY_EVERY === ARRAY_EVERY / 100) yield* arrayOf(task)
    else yield task
  }
}

function drawTask(random: Random, createdUnixMs: number, nowUnixMs: number): TaskView {
  const pick = <Item>(items: readonly Item[]): Item => items[random.integer(0, items.length - 1)] as Item
  const [model, run] = [pick(MODELS), random.integer(0, 2 ** 30).toString(16)]
  const argv = pick([
    ['python', 'train.py', '--model', model, '--lr', `${random.integer(1, 99)}e-5`, '--out', `runs/${run}`],
    ['uv', 'run', 'train.py', `configs/${model}.yaml`, '--seed', `${random.integer(0, 9999)}`],
    ['python', '-m', 'evaluate', '--checkpoint', `/data/checkpoints/${model}/${run}.safetensors`],
    ['ffmpeg', '-i', `/media/raw/${run}.mov`, '-c:v', 'hevc_nvenc', `/media/done/${run}.mp4`],
    ['sh', '-c', `make -j8 && ./build/render --scene scenes/${run}.json | tee "render ${run}.log"`],
    ['nvidia-smi'],
  ])
  const state = pick([...Array<'completed'>(17).fill('completed'), 'failed', 'failed', 'cancelled'] as const)
  // From a second to ten days, and most of them short.
  const tookMs = Math.round(1000 * ((10 * DAY_MS) / 1000) ** (random.float() ** 4))
  return {
    taskId: taskId(`${random.integer(10_000_000, 56_000_000)}${random.integer(1_000_000, 9_000_000)}`),
    argv,
    name: pick(NAMES),
    attached: false,
    state,
    node: pick(NODES) as NodeId,
    createdUnixMs: unixMs(createdUnixMs),
    endedUnixMs: unixMs(Math.min(createdUnixMs + tookMs, nowUnixMs - EVERY_MS / 2)),
    exitCode: { completed: 0, failed: 1, cancelled: undefined }[state],
    leaseId: undefined,
    reason: undefined,
    signal: undefined,
    error: undefined,
  }
}

function* arrayOf(task: TaskView): Generator<TaskView> {
  const [size, name, state] = [ARRAY_MEMBERS, 'sweep', 'completed'] as const
  const whole = { ...task, name, state, exitCode: 0 }
  yield { ...whole, array: { size, completed: size, failed: 0, unfinished: 0 } }
  for (let at = 1; at <= size; at += 1) {
    const createdUnixMs = unixMs(task.createdUnixMs + 10 * at)
    yield {
      ...whole,
      name: `${name}[${at}]`,
      partOf: task.taskId,
      createdUnixMs,
      taskId: taskId(`${Number(task.taskId) + at}`),
      endedUnixMs: unixMs(Math.max(createdUnixMs, present(task.endedUnixMs, 'an end'))),
    }
  }
}
