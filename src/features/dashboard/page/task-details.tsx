/** An opened task. Only the machine on which it was submitted has its command, history and output. */

import type { VNode } from 'preact'
import { commandLine } from '../../../base/index.ts'
import { ago, sentenceOf } from '../../../cli/render/index.ts'
import { named, waitingReasons } from '../../overview/render/index.ts'
import type { MeshTaskView } from '../../overview/spec.ts'
import type { PageCalls } from '../spec.ts'
import { Stop } from './actions.tsx'
import { Artifacts } from './artifacts.tsx'
import { Trouble } from './banners.tsx'
import { useLive } from './live.ts'
import { Facts, Heading, History, Output, Sentence } from './parts.tsx'
import type { Scene } from './scene.ts'
import { Reasons } from './tasks.tsx'

export function TaskDetails({ taskId, scene }: { taskId: string; scene: Scene }): VNode {
  const { view } = scene
  const task = [...view.tasks, ...view.ended].find((one) => one.taskId === taskId)
  // The overview drops an ended task after a while, and the node still knows it.
  const isOwn = task === undefined || task.submitter === view.node
  if (task === undefined || (isOwn && scene.may.output))
    return <OwnTask taskId={taskId} task={task} scene={scene} />
  const more = isOwn
    ? 'this browser may not read it; `populi dashboard --may` gives the right `output`'
    : `\`populi logs ${taskId}\` on ${task.submitter} shows it`
  return (
    <>
      <Heading title={task.name}>
        <Stop task={task} scene={scene} />
      </Heading>
      <Facts of={{ ...factsOf(task, scene), Task: taskId, Output: <Sentence text={more} /> }} />
      {task.state === 'queued' && <Reasons of={waitingReasons(task, view)} />}
      {isOwn && scene.may.artifacts && <Artifacts taskId={taskId} />}
    </>
  )
}

const factsOf = (task: MeshTaskView, { view, time }: Scene): Record<string, string | number | undefined> => ({
  State: named(task.now, view),
  Submitted: `${ago(time - task.createdUnixMs)} on ${task.submitter}`,
  Lease: task.leaseId,
})

function OwnTask({
  taskId,
  task,
  scene,
}: {
  taskId: string
  task: MeshTaskView | undefined
  scene: Scene
}): VNode {
  const { value, failure } = useLive('task', { taskId })
  const { detail } = value ?? {}
  const facts = {
    ...(task === undefined ? { State: detail?.state } : factsOf(task, scene)),
    Task: taskId,
    Command: detail && <code>{commandLine(detail.argv)}</code>,
    Error: detail?.error,
  }
  return (
    <>
      <Heading title={task?.name ?? detail?.name ?? 'Task'}>
        {task && <Stop task={task} scene={scene} />}
      </Heading>
      {failure?.code !== undefined && <Trouble failure={failure} />}
      <Facts of={facts} />
      {scene.may.artifacts && <Artifacts taskId={taskId} />}
      {value && <Course {...value} scene={scene} />}
    </>
  )
}

function Course({ detail, explanation, output, scene }: PageCalls['task']['gets'] & { scene: Scene }): VNode {
  const changes = (explanation?.nodes ?? []).map(({ node, eligible, conditions }) =>
    named(`on ${node}: ${eligible ? 'nothing, it fits there' : conditions.join('; ')}`, scene.view),
  )
  const history = detail.history.map(({ atUnixMs, state, node, reason }) => {
    const where = node === undefined ? '' : ` (${node})`
    return [atUnixMs, `${state}${where}${reason === undefined ? '' : `: ${sentenceOf(reason)}`}`] as const
  })
  return (
    <>
      {changes.length > 0 && (
        <section>
          <h2>What must change</h2>
          <Reasons of={changes} />
        </section>
      )}
      <section>
        <h2>Output</h2>
        {output.length === 0 ? (
          <p class="dim">It has printed nothing.</p>
        ) : (
          <Output text={output.join('\n')} />
        )}
        {output.length > 0 && (
          <p class="dim">
            <Sentence text={`\`populi logs ${detail.taskId}\` shows all that is kept.`} />
          </p>
        )}
      </section>
      <section>
        <h2>History</h2>
        <History of={history} />
      </section>
    </>
  )
}
