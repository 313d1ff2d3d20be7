/** One step for the hook `prestart` of each feature. */

import { commandOf } from '../../../task/index.ts'
import { findEnclosingTask } from '../command-spec.ts'
import { executionIdOf } from '../execution-spec.ts'
import type { PrestartHook, WorkerStepInit } from '../worker-context.ts'
import type { AttemptStep, StepOutput } from './step.ts'

export function createHookSteps({ context, record }: WorkerStepInit): readonly AttemptStep[] | undefined {
  if (record.work === undefined || commandOf(record.work) === undefined || record.isPreparation)
    return undefined
  return context.prestartHooks?.().map((prestart): AttemptStep => {
    let given: ReturnType<PrestartHook> | undefined
    const start = (): StepOutput => {
      const { resources = {} } = findEnclosingTask(context, record) ?? record
      given = prestart({ execution: executionIdOf(record), submitter: record.submitter, resources })
      return given
    }
    return {
      start,
      resume: () => {
        try {
          start()
        } catch (err) {
          context.logger.warn({ err, task: record.taskId }, 'a feature could not take over a running task')
        }
      },
      cleanUp: () => given?.cleanUp?.()?.then(() => ({})),
    }
  })
}
