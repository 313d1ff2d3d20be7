/** The buttons that change something. A button is hidden if the browser's rights or the node's role forbid its action. */

import type { VNode } from 'preact'
import { formatAdminOrder, formatErrorSentences } from '../../../cli/render/index.ts'
import { findOnlineRemoteSubmitter, hasEnded } from '../../overview/render/index.ts'
import type { MeshTaskView } from '../../overview/spec.ts'
import type { DashboardApi } from '../spec.ts'
import { callNode } from './calls.ts'
import type { DashboardAction, DashboardContext, MachineProps } from './scene.ts'

export async function callAndDescribeResult<Name extends keyof DashboardApi>(
  name: Name,
  asks: DashboardApi[Name]['asks'],
  success: (value: DashboardApi[Name]['gets']) => string,
  beforeFailure = '',
): Promise<string> {
  const answer = await callNode(name, asks)
  return answer.failure === undefined
    ? success(answer.value)
    : beforeFailure + formatErrorSentences(answer.failure)
}

export function ActionButton({
  scene,
  of,
  title,
  ...action
}: DashboardAction & { scene: DashboardContext; of: string; title?: string }): VNode {
  return (
    <button
      type="button"
      title={title}
      aria-label={`${action.label} ${of}`}
      onClick={() => scene.begin(action)}
    >
      {action.label}
    </button>
  )
}

export function StopTaskButton({
  task,
  scene,
}: {
  task: MeshTaskView
  scene: DashboardContext
}): VNode | null {
  const { taskId, name, node, submitter, typedOn = submitter } = task
  const isOwn = submitter === scene.view.node
  if (hasEnded(task) || !(isOwn ? scene.may.stop : scene.may.stopAny)) return null
  const whose = typedOn === scene.view.node ? '' : ` It was typed on ${typedOn}.`
  const question = `Stop "${name}"${node === undefined ? '' : ` on ${node}`}?${whose}`
  const asked = findOnlineRemoteSubmitter(task, scene.view)
  const done = (): string => `"${name}" ${asked === undefined ? 'was stopped' : 'is being stopped'}.`
  const run = (): Promise<string> =>
    callAndDescribeResult('stop', { taskId, node: asked }, done, `Stopping "${name}" has failed. `)
  return <ActionButton scene={scene} label="Stop" of={name} question={question} run={run} />
}

export function RestartButton({
  taskId,
  name,
  scene,
}: {
  taskId: string
  name: string
  scene: DashboardContext
}): VNode | null {
  if (!scene.may.runAgain) return null
  const run = (): Promise<string> =>
    callAndDescribeResult(
      'retry',
      { taskId, onlyFailed: false, replaces: true },
      (made) => `It starts again as task ${made.taskId}.`,
    )
  const question = `Start ${name} again? Its data stays.`
  return <ActionButton scene={scene} label="Restart" of={name} question={question} run={run} isHarmless />
}

export function DrainButton({ machine, scene }: MachineProps): VNode | null {
  if (!scene.may.drain) return null
  const { nodeId: node, orders } = machine
  const on = !orders.maintenance
  const run = (): Promise<string> =>
    callAndDescribeResult('drain', { node, on }, (order) => `${formatAdminOrder(order)}.`)
  const title = on ? 'Give it no new tasks. Running ones may finish.' : 'Give it tasks again.'
  return <ActionButton scene={scene} title={title} label={on ? 'Drain' : 'Resume'} of={node} run={run} />
}

export function StopLendingButton({ machine, scene }: MachineProps): VNode | null {
  const { nodeId, self, remoteExecute } = machine
  if (!self || !remoteExecute || !scene.may.stopLending) return null
  const question = `Should ${nodeId} take no more tasks of other machines? Only \`populi lend on\` switches that on again.`
  const run = (): Promise<string> =>
    callAndDescribeResult('stop-lending', {}, ({ lends, because }) =>
      lends
        ? `The page cannot change this, because ${because.join(' and ')}.`
        : `${nodeId} takes no more tasks of other machines.`,
    )
  return <ActionButton scene={scene} label="Stop lending" of={nodeId} question={question} run={run} />
}

export function SignOutButton({ scene }: { scene: DashboardContext }): VNode {
  const question = 'Sign this browser out? `populi dashboard` signs it in again.'
  const run = (): Promise<string> =>
    callAndDescribeResult('sign-out', {}, () => 'This browser is signed out.')
  return <ActionButton scene={scene} label="Sign out" of="this browser" question={question} run={run} />
}
