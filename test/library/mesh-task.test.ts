import { expect, it } from 'vitest'
import { collectGarbage } from '../../src/base/index.ts'
import { SubmittedMeshTask } from '../../src/library/mesh-task.ts'
import { createUnlessStopped } from '../../src/library/unless-stopped.ts'

const record = { work: {}, state: 'completed', outcome: { valueJson: '7' } }

function runningNode() {
  const { promise, resolve: stop } = Promise.withResolvers<void>()
  const unlessStopped = createUnlessStopped(promise)
  const submit = (done: Promise<void>) => {
    const submission = { done, task: { record } }
    return {
      ref: new WeakRef(submission),
      result: new SubmittedMeshTask(submission as never, unlessStopped).result,
    }
  }
  return { stop, submit }
}

it('a running node does not keep an ended task of the library in memory', async () => {
  const node = runningNode()
  const { ref } = node.submit(Promise.resolve())
  // A weak reference keeps its target until the next turn of the event loop.
  await new Promise(setImmediate)
  collectGarbage({ type: 'major', execution: 'sync' })
  expect(ref.deref()).toBeUndefined()
  node.stop()
})

it('when the node stops, unfinished tasks fail and ended ones keep their result', async () => {
  const node = runningNode()
  const never = new Promise<void>(() => undefined)
  const { result } = node.submit(never)
  node.stop()
  await expect(result).rejects.toMatchObject({ code: 'node.stopping' })
  await expect(node.submit(never).result).rejects.toMatchObject({ code: 'node.stopping' })
  expect(await node.submit(Promise.resolve()).result).toBe(7)
})
