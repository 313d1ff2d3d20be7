/** The last runs and the buttons of a schedule, for its problem on the overview and for the list of schedules. */

import type { VNode } from 'preact'
import type { ScheduleSummary } from '../../overview/render/index.ts'
import { ActionButton, callAndDescribeResult } from './actions.tsx'
import { BACKGROUND_POLLING, buildDialogLink, usePolledCall } from './live.ts'
import type { DashboardContext } from './scene.ts'

const STRIP_RUNS_MAX = 10
const DONE = { run: 'runs now', pause: 'is paused', resume: 'is resumed' } as const

interface ScheduleProps {
  readonly schedule: ScheduleSummary
  readonly scene: DashboardContext
}

export function ScheduleControls({ schedule: { name, isPaused, runs }, scene }: ScheduleProps): VNode {
  const button = (label: string, does: keyof typeof DONE, question?: string): VNode => {
    const run = (): Promise<string> =>
      callAndDescribeResult('schedule', { name, does }, () => `"${name}" ${DONE[does]}.`)
    return (
      <ActionButton
        scene={scene}
        label={label}
        of={name}
        run={run}
        isHarmless
        {...(question && { question })}
      />
    )
  }
  return (
    <div class="controls">
      <span class="strip">
        {runs
          .slice(0, STRIP_RUNS_MAX)
          .toReversed()
          .map(({ run, taskId, colour, text }) => (
            <a
              key={run}
              class={colour}
              href={taskId === undefined ? '#view=schedules' : buildDialogLink('task', taskId)}
              title={text}
            >
              <span>
                Run {run} {text}
              </span>
            </a>
          ))}
      </span>
      {scene.may.schedules && button('Run', 'run', `Run "${name}" now?`)}
      {scene.may.schedules && (isPaused ? button('Resume', 'resume') : button('Pause', 'pause'))}
    </div>
  )
}

export function NamedScheduleControls({
  name,
  scene,
}: {
  name: string
  scene: DashboardContext
}): VNode | null {
  const schedule = usePolledCall('schedules', {}, BACKGROUND_POLLING).value?.schedules.find(
    (one) => one.name === name,
  )
  return schedule ? <ScheduleControls schedule={schedule} scene={scene} /> : null
}
