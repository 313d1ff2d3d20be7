import { expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { startSupervisedNode } from '../../../src/cli/service/supervised.ts'
import { FakeNode } from '../support.ts'

function manager() {
  const told: unknown[] = []
  const opened: string[] = []
  const open = async (path: string) => {
    opened.push(path)
    return { tell: (fields: unknown) => void told.push(fields) }
  }
  return { told, opened, open }
}

test('a node under a service manager reports that it is ready, and that it stops', async () => {
  const { told, opened, open } = manager()
  const env = { NOTIFY_SOCKET: '@run/notify', WATCHDOG_PID: '1', WATCHDOG_USEC: '1', PATH: '/bin' }
  const node = await startSupervisedNode(async () => new FakeNode(), env, open)
  expect(opened).toEqual(['@run/notify'])
  expect(told).toEqual([{ READY: 1 }])
  await node.stop()
  expect(told.at(-1)).toEqual({ STOPPING: 1, EXTEND_TIMEOUT_USEC: 660_000_000 })
  // Functions and child processes must not report in the name of the node.
  expect(env).toEqual({ PATH: '/bin' })
})

test('a node that cannot start, or fails later, reports the reason', async () => {
  const { told, open } = manager()
  const error = new CodedError('store.absent', { path: '/d' })
  const failed = { STOPPING: 1, STATUS: `there is no node in /d; ${error.hint}` }
  const start = () => Promise.reject(error)
  await expect(startSupervisedNode(start, { NOTIFY_SOCKET: '/run/notify' }, open)).rejects.toBe(error)
  expect(told).toEqual([failed])
  const fake = new FakeNode()
  const node = await startSupervisedNode(async () => fake, { NOTIFY_SOCKET: '/run/notify' }, open)
  fake.end.reject(error)
  await expect(node.stopped).rejects.toBe(error)
  expect(told.at(-1)).toEqual(failed)
})

test('without a service manager nothing is opened', async () => {
  const { opened, open } = manager()
  await startSupervisedNode(async () => new FakeNode(), {}, open)
  await startSupervisedNode(async () => new FakeNode(), { NOTIFY_SOCKET: 'vsock:2:1234' }, open)
  expect(opened).toEqual([])
})
