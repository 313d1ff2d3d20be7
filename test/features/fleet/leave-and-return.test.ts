/** The refusals of `populi leave` and `populi join --wait-ready`. The drill `rebirth` takes the good way with real nodes. */

import { expect, it } from 'vitest'
import { CodedError, unixMs } from '../../../src/base/index.ts'
import type { NodeDependent } from '../../../src/features/fleet/spec.ts'
import type { StatusView } from '../../../src/node/control/index.ts'
import { FakeService } from '../../cli/service/fake-service.ts'
import { cli } from '../../cli/support.ts'
import { DONE, FakeControl, INVITE, STATUS } from '../../node/control/fake-control.ts'

function neededFor(kind: NodeDependent['kind']): FakeControl {
  const control = new FakeControl()
  const need = { kind, name: 'photos', when: 'removed', message: 'it ends', hint: 'move it' } as const
  control.depends = async () => ({ node: STATUS.nodeId, needs: [need], more: 0, unasked: [] })
  return control
}

it.each(['schedule', 'task', 'results'] as const)(
  'leave needs --force while a need of the kind %s exists',
  async (kind) => {
    const control = neededFor(kind)
    const { code, err } = await cli(['leave', '--yes'], { control })
    expect(err).toContain(`It ends. Move it.\npopuli: desk is still needed for: ${kind} photos`)
    expect([code, control.expulsion.asked, control.stops]).toEqual([4, [], 0])
    expect(await cli(['leave', '--yes', '--force'], { control })).toMatchObject({
      code: 0,
      err: 'It ends. Move it.\n',
    })
    expect(control.expulsion.asked).toEqual([{ nodes: ['desk'], force: true }])
  },
)

it('leave only names a model that goes with the machine', async () => {
  expect(await cli(['leave', '--yes'], { control: neededFor('model') })).toMatchObject({
    code: 0,
    err: 'It ends. Move it.\n',
  })
})

it('a worker does not leave while it keeps results or runs a task', async () => {
  const control = new FakeControl()
  control.currentStatus = { ...STATUS, role: 'worker', unfinishedTasks: 0, runningHere: 1 }
  expect((await cli(['leave', '--yes'], { control })).err).toMatch(
    /needed for: results \d+.* and task that has not ended/,
  )
})

it.each([
  ['a folder outside the data directory', '/d/archive'],
  ['a new or empty folder', import.meta.dirname],
  ['cannot write the archive', `${import.meta.filename}/archive`],
])('the machine stays if its archive is refused with "%s"', async (text, path) => {
  const control = new FakeControl()
  expect((await cli(['leave', '--yes', '--data-dir', '/d', '--archive', path], { control })).err).toContain(
    text,
  )
  expect(control.expulsion.asked).toEqual([])
})

const READY: StatusView = {
  ...STATUS,
  role: 'admin',
  gpusWithheld: [],
  authority: { ...STATUS.authority, appliedIndex: 12 },
}
const SILENT = { uuid: '*', reason: 'gpu_driver_silent', detail: undefined, sinceUnixMs: unixMs(0) }
const JOIN = ['join', INVITE.invite, '--wait-ready']

it.each<[string, Partial<StatusView>]>([
  ['it knows no leader', { authority: { ...READY.authority, leader: undefined } }],
  ['it has not caught up', { authority: { ...READY.authority, appliedIndex: 11 } }],
  ['it has not caught up', { authority: { ...READY.authority, role: 'none' } }],
  ['its GPU driver has not answered', { gpusWithheld: [SILENT] }],
])('join --wait-ready gives up with "%s"', async (text, status) => {
  const control = new FakeControl()
  control.currentStatus = { ...READY, ...status }
  const { code, err } = await cli(JOIN, { control })
  expect(err).toContain(`after 5 min, ${text}`)
  expect([code, control.submitted]).toEqual([5, []])
})

it('join --wait-ready fails with its trial task, and does without one on a worker', async () => {
  const control = new FakeControl()
  control.currentStatus = READY
  control.onWait = async () => ({ ...DONE, state: 'failed', error: 'no room' })
  expect((await cli(JOIN, { control })).err).toContain('a trial task failed: no room')
  control.submit = () =>
    Promise.reject(CodedError.fromShape({ code: 'role.not_allowed', message: '', hint: '' }))
  const service = new FakeService()
  const { out } = await cli([...JOIN, '--service', '--data-dir', '/d'], { control, deps: { service } })
  expect(out).toContain('Its role allows no trial task.')
  expect(service.calls).toEqual(['install /d'])
})

it('join --service warns if the service stops at logout', async () => {
  const service = new FakeService()
  const view = await service.install('/d')
  service.install = async () => ({ ...view, startsAtBoot: false })
  const { err } = await cli(['join', INVITE.invite, '--service'], { deps: { service } })
  expect(err).toContain('sudo loginctl enable-linger')
})
