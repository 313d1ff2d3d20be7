/** Pulls the task's image, and checks that its container can start. No code of the task runs. */

import { acceptsGpuKind, CodedError, usesImageDefaults } from '../../../base/index.ts'
import { NO_FILE_PROGRESS } from '../../../task/index.ts'
import { executionIdOf, formatOtherBuildWarning, formatSetupOrderWarning } from '../execution-spec.ts'
import type { WorkerStepInit } from '../worker-context.ts'
import { type AttemptStep, type StepOutput, untilAborted } from './step.ts'

export function createImageStep(init: WorkerStepInit): AttemptStep | undefined {
  const { context, record, signal } = init
  const { resources } = record
  const image = resources?.image
  if (resources === undefined || image === undefined) return undefined
  const fetch = (hasNvidiaGpus: boolean): Promise<StepOutput> =>
    untilAborted(fetchImage(init, image, hasNvidiaGpus), signal)
  return {
    phase: 'fetch',
    prepare: () => fetch(acceptsGpuKind(resources, 'nvidia')),
    start: () => fetch(Boolean(context.devices.environmentOf(executionIdOf(record))['CUDA_VISIBLE_DEVICES'])),
  }
}

async function fetchImage(
  {
    context: { images, config, isGuest },
    record: { resources = {}, submitter },
    command,
    report,
    signal,
  }: WorkerStepInit,
  name: string,
  hasNvidiaGpus: boolean,
): Promise<StepOutput> {
  if (images === undefined) throw new CodedError('container.no_engine')
  const { paths = [], pull } = resources
  const isOfGuest = isGuest?.(submitter) === true
  // The result of the check could name private files, which a guest must not learn.
  let notices = isOfGuest ? '' : await images.checkPaths(paths.flatMap((one) => config.paths[one] ?? []))
  const request = { image: name, alwaysPulls: pull === true, hasNvidiaGpus }
  const image = await images.fetch(request, (pull) => report({ ...NO_FILE_PROGRESS, pull }), signal)
  const own = command?.image_build
  const used = own && (await images.findBuild(name, image.engine))
  if (own && used) notices += formatOtherBuildWarning(name, own, used, images.node)
  if (usesImageDefaults(resources)) {
    notices += await images.checkUser(image, isOfGuest, signal)
    notices += formatSetupOrderWarning(command?.files?.setup?.run, image)
  }
  return { image, notices }
}
