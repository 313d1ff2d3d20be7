/** Renders the additional lists of `populi top`: all tasks, schedules and models. */

import { ago, stateColour } from '../../../cli/render/index.ts'
import type { ListedTask } from '../render/listed-task.ts'
import type { ModelsSummary } from '../render/models.ts'
import { NO_SCHEDULES_MESSAGE, type ScheduleSummary } from '../render/schedules.ts'
import { type Line, wrapAtWords } from './spans.ts'

export function renderListedTask(task: ListedTask, self: string, nowUnixMs: number): Line {
  const { taskId, name, state, now, createdUnixMs, submitter, typedOn = submitter } = task
  return [
    [stateColour(state), `"${name}"`],
    ` ${now}`,
    [
      'dim',
      `  task ${taskId}, ${ago(nowUnixMs - createdUnixMs)}${typedOn === self ? '' : ` from ${typedOn}`}`,
    ],
  ]
}

export const renderWrappedNotice = (notice: string, columns: number): readonly Line[] =>
  wrapAtWords(notice, columns - 2).map((part) => ['  ', ['dim', part]])

export function renderSchedulePane(schedules: readonly ScheduleSummary[], columns: number): readonly Line[] {
  if (schedules.length === 0) return renderWrappedNotice(NO_SCHEDULES_MESSAGE, columns)
  return schedules.flatMap(({ name, when, next, problem = '', runs: [last] }): Line[] => [
    ['  ', ['bold', name], `  ${next}`, ['dim', `  ${when}`]],
    last === undefined ? ['      has not run yet'] : ['      last: ', [last.colour, last.text]],
    ...wrapAtWords(problem, columns - 6).map((part): Line => ['      ', ['yellow', part]]),
  ])
}

export const renderModelPane = ({ models, notices }: ModelsSummary, columns: number): readonly Line[] => [
  ...models.flatMap(({ name, about, machines }): Line[] => [
    ['  ', ['bold', name], ['dim', `  ${about}`]],
    ...machines.map((machine) => ['      ', machine]),
  ]),
  ...notices.flatMap((notice) => renderWrappedNotice(notice, columns)),
]
