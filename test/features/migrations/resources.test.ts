import { expect, it } from 'vitest'
import { LIMITS, resourcesSchema } from '../../../src/base/index.ts'
import { liftExtraResources } from '../../../src/features/migrations/core/index.ts'
import { parseScheduleSettings } from '../../../src/features/schedules/node/schedule-text.ts'

it('a signed schedule has the options that it kept in `extra`', () => {
  const extra = {
    gpu_model: '3090,A100',
    min_compute: '8.0',
    image_defaults: true,
    pull: true,
    mounts: ['data:/data:ro'],
    grace: 7000,
    restart: 'never',
  }
  const declared = { gpus: 1, image: 'debian', paths: ['data'] }
  const json = JSON.stringify({
    argv: ['true'],
    env: {},
    cwd: null,
    on: null,
    timeoutMs: null,
    cron: '@daily',
    zone: 'UTC',
    lateMs: 0,
    demand: { priority: 3, resources: { ...declared, extra } },
    policy: { remoteExecuteEnabled: true, leaseGatingEnabled: true, gatesOpen: true, isScored: true },
  })
  expect(parseScheduleSettings({ json }).demand).toEqual({
    priority: 3,
    resources: { ...declared, ...extra },
  })
})

it('odd values of `extra` get the meaning that they had, so that no record becomes unreadable', () => {
  const extra = {
    grace: 1e12,
    idle_timeout: 1,
    live: 'out',
    pull: 'yes',
    restart: 'often',
    url_variables: true,
  }
  expect(resourcesSchema.parse(liftExtraResources({ extra }))).toEqual({
    grace: LIMITS.taskGraceMsMax,
    idle_timeout: LIMITS.idleTimeoutMsMin,
    live: ['out'],
    pull: false,
  })
})
