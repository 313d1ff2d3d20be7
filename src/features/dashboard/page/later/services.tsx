/** The views of schedules and of models. */

import type { VNode } from 'preact'
import {
  NO_SCHEDULES_MESSAGE,
  type RunSummary,
  type ScheduleSummary,
} from '../../../overview/render/index.ts'
import { buildDialogLink, usePolledCall } from '../live.ts'
import { Tags, TextWithCode } from '../parts.tsx'
import type { DashboardContext } from '../scene.ts'
import { ScheduleControls } from '../schedules.tsx'
import { ReasonList } from '../tasks.tsx'
import { NodeErrorBanner } from './parts.tsx'

/** The poll interval of the model list. It is long, because each poll queries every model server. */
const MODELS_POLL_MS = 10_000

export function Schedules({ scene }: { scene: DashboardContext }): VNode {
  const { value, failure } = usePolledCall('schedules', {})
  return (
    <section aria-label="Schedules" class="wide stack">
      <NodeErrorBanner failure={failure} />
      {value && (
        <ul class="card">
          {value.schedules.map((schedule) => (
            <Schedule key={schedule.name} schedule={schedule} scene={scene} />
          ))}
          {value.schedules.length === 0 && (
            <li class="dim">
              <TextWithCode text={NO_SCHEDULES_MESSAGE} />
            </li>
          )}
        </ul>
      )}
    </section>
  )
}

function Schedule({ schedule, scene }: { schedule: ScheduleSummary; scene: DashboardContext }): VNode {
  const {
    name,
    when,
    next,
    problem,
    runs: [last],
  } = schedule
  return (
    <li class="service">
      <div class="subject">
        <i class={`dot ${last?.colour ?? 'hollow'}`} />
        <b>{name}</b>
        <p class="dim">{when}</p>
      </div>
      <p>{next}</p>
      <div>
        {last === undefined ? <p class="dim">has not run yet</p> : <Run {...last} />}
        <ScheduleControls schedule={schedule} scene={scene} />
        {problem !== undefined && <ReasonList of={[problem]} />}
      </div>
    </li>
  )
}

function Run({ run, taskId, text }: RunSummary): VNode {
  return (
    <p class="run">
      {taskId === undefined ? `Run ${run}` : <a href={buildDialogLink('task', taskId)}>Run {run}</a>} {text}
    </p>
  )
}

export function Models(): VNode {
  const { value, failure } = usePolledCall('models', {}, { pollMs: MODELS_POLL_MS })
  const { models = [], notices = [] } = value ?? {}
  return (
    <section aria-label="Models" class="wide stack">
      <NodeErrorBanner failure={failure} />
      {models.length > 0 && (
        <ul class="card">
          {models.map(({ name, about, machines }) => (
            <li key={name} class="service">
              <div>
                <b>{name}</b>
                <p class="dim">{about}</p>
              </div>
              <Tags spans={machines} />
            </li>
          ))}
        </ul>
      )}
      {notices.map((notice) => (
        <p key={notice} class="dim">
          <TextWithCode text={notice} />
        </p>
      ))}
    </section>
  )
}
