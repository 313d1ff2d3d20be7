/** Cuts during the life of a task with files. */
import assert from 'node:assert/strict'
import { present, type TaskId } from '../../../src/base/index.ts'
import type { TaskDetailView } from '../../../src/node/control/index.ts'
import type { MachineName } from '../household-machine.ts'
import type { Cut } from './cut.ts'
import { CHECKPOINT, createProject, digest, Training } from './training.ts'
import { drawInputs, drawText, type UserFolder } from './user-folder.ts'

/** Gives a scene its project. Afterwards, the next task must give the right result from what the machines have kept. */
export const inProject = (scene: (cut: Cut, project: UserFolder) => Promise<void>) => async (cut: Cut) => {
  const project = createProject(cut)
  if (cut.plan.isRepeat) {
    await train(new Training(cut, project, 'earlier'))
    project.save([...drawInputs(cut.random, cut.plan)].filter(() => cut.random.float() < 0.7))
  }
  await scene(cut, project)
  await train(new Training(cut, project, 'next'))
  project.expectNothingElse()
}

export async function cutUpload(cut: Cut, project: UserFolder): Promise<void> {
  const { keeper, smallFiles } = cut.plan
  const task = new Training(cut, project, 'train')
  const edit = cut.random.float() < 0.5 ? drawText(cut.random, 100) : undefined
  const { isAcknowledged, succeeds } = await cut.interrupt(120 + 4 * smallFiles, async () => {
    await task.submit()
    // After this edit, only the snapshot has the submitted version.
    if (edit !== undefined && cut.moment === undefined) project.save([['in/0', edit]])
    await untilMaySleep(cut, task)
  })
  project.expectOldOrNew('after the cut')
  if (isAcknowledged && keeper !== 'laptop') await completeWithoutLaptop(cut, task)
  await cut.switchAllOn()
  await succeeds
  if (task.id !== undefined || (await findTask(task))) await task.finish()
}

export async function cutCheckpoint(cut: Cut, project: UserFolder): Promise<void> {
  const task = await start(cut, new Training(cut, project, 'train', 'checkpoint'))
  const [older, newer] = [digest(project.files.get(CHECKPOINT)), digest(task.checkpoint)]
  const { isAcknowledged } = await cut.interrupt(cut.victim.name === cut.plan.keeper ? 30 : 8, () => {
    task.allow('save')
    return untilTask(cut, task, cut.plan.keeper, 'has a checkpoint', ({ folder }) => !!folder?.checkpoint)
  })
  task.expectOldOrNew('after the cut')
  await cut.switchAllOn()
  await task.finish()
  for (const found of task.starts.slice(1)) {
    assert(found === newer || found === older, 'the next attempt began with a damaged checkpoint')
    assert(found === newer || !isAcknowledged, 'the next attempt began without the acknowledged checkpoint')
  }
}

/** Behind a keeper the laptop sleeps, so that the results are only on the other machines. */
export async function cutEnd(cut: Cut, project: UserFolder): Promise<void> {
  const { keeper, smallFiles } = cut.plan
  const task = await start(cut, new Training(cut, project, 'train'))
  if (keeper !== 'laptop') cut.machines.laptop.signalAll('SIGSTOP')
  const awaitsFiles = cut.plan.progress !== undefined || cut.plan.seed % 4 < 2
  const { isAcknowledged } = await cut.interrupt(
    (cut.victim.name === keeper ? 100 : 30) + 3 * smallFiles,
    () => {
      task.allow('end')
      const isDone = (view: TaskDetailView) => isCompleted(view) && (!awaitsFiles || hasResults(view))
      return untilTask(cut, task, keeper, 'is completed', isDone)
    },
  )
  task.expectOldOrNew('after the cut')
  await cut.switchAllOn()
  await task.finish()
  await task.expectOutput()
  assert(!isAcknowledged || task.starts.length === 1, 'the completed task ran again')
}

export const cutDownload = (kind: 'plain' | 'array') => async (cut: Cut, project: UserFolder) => {
  const task = await start(cut, new Training(cut, project, 'train', kind))
  const usualCalls = (kind === 'array' ? 3 : 1) * (120 + 6 * cut.plan.smallFiles)
  const { isAcknowledged } = await cut.interrupt(usualCalls, () => {
    task.allow('end')
    return task.type('wait', present(task.id, 'the id'))
  })
  if (isAcknowledged) task.expectResults('after the cut')
  else task.expectOldOrNew('after the cut')
  await cut.switchAllOn()
  await task.finish()
}

/** A cut may end a task of `populi run`. If it completes all the same, its results must arrive. */
export async function cutRun(cut: Cut, project: UserFolder): Promise<void> {
  const task = new Training(cut, project, 'train')
  task.allow('end')
  const { isAcknowledged, succeeds } = await cut.interrupt(130 + 6 * cut.plan.smallFiles, () => task.run())
  if (isAcknowledged) task.expectResults('after the cut')
  else task.expectOldOrNew('after the cut')
  await cut.switchAllOn()
  if (await succeeds) return task.expectResults('after populi run')
  if (!(await findTask(task))) return
  await untilTask(cut, task, 'laptop', 'has ended', ({ endedUnixMs }) => endedUnixMs !== undefined)
  if ((await readTask(cut, task, 'laptop')).state === 'completed') await task.finish()
}

async function train(task: Training): Promise<void> {
  task.allow('end')
  await task.submit()
  await task.finish()
}

async function start(cut: Cut, task: Training): Promise<Training> {
  await task.submit()
  await cut.until('the command starts', () => task.starts.length > 0)
  if (cut.plan.keeper !== 'laptop') await untilMaySleep(cut, task)
  return task
}

/** After "may sleep", the others must not need the laptop to repair their files. */
async function completeWithoutLaptop(cut: Cut, task: Training): Promise<void> {
  const { laptop, nas, desk } = cut.machines
  laptop.signalAll('SIGSTOP')
  await Promise.all([nas.switchOn(), desk.switchOn()])
  task.allow('end')
  await untilTask(cut, task, cut.plan.keeper, 'is completed while the laptop sleeps', isCompleted)
}

/** The condition on which `populi submit` says so on a terminal. */
const untilMaySleep = (cut: Cut, task: Training): Promise<void> =>
  untilTask(cut, task, 'laptop', 'lets the laptop sleep', ({ submitter, needsThisNode, state }) =>
    submitter === undefined ? state === 'running' : needsThisNode === undefined,
  )

const isCompleted = ({ state }: TaskDetailView): boolean => state === 'completed'

const hasResults = ({ folder }: TaskDetailView): boolean => folder?.home?.state === 'home'

const readTask = (cut: Cut, task: Training, at: MachineName): Promise<TaskDetailView> =>
  cut.machines[at].control.task(present(task.id, 'the id') as TaskId)

function untilTask(
  cut: Cut,
  task: Training,
  at: MachineName,
  what: string,
  condition: (view: TaskDetailView) => boolean,
): Promise<void> {
  return cut.until(`the task ${what}`, async () => {
    const view = await readTask(cut, task, at)
    if (condition(view)) return true
    assert(view.endedUnixMs === undefined || isCompleted(view), `the task is ${view.state}: ${view.error}`)
    return false
  })
}

/** A submission that got no answer may or may not have made a task. */
async function findTask(task: Training): Promise<boolean> {
  task.id = JSON.parse(await task.type('tasks', task.name, '--json'))[0]?.taskId
  return task.id !== undefined
}
