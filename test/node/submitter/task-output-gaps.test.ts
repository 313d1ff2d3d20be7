/** Whole nodes in virtual time, with disks that are too small for the output of a task. */

import { afterEach, expect, it } from 'vitest'
import { Random } from '../../../src/base/index.ts'
import type { LogEvent } from '../../../src/node/control/views/task-view.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { readTaskLog } from '../../../src/node/submitter/task-log-reader.ts'
import { sleep } from '../../../src/node/transport/ports.ts'
import { numbered, TaskScene } from '../support/task-scene.ts'

const PIECES = 100
const PIECE_BYTES = 65_536
const PRINTED_BYTES = PIECES * PIECE_BYTES

let scene: TaskScene
afterEach(() => scene.judge())

async function heardBy(
  submission: Submission,
  follow: boolean,
  attempt?: number,
): Promise<{ output: number; missing: number }> {
  const heard = { output: 0, missing: 0 }
  const report = async (event: LogEvent): Promise<void> => {
    if (event.type === 'output') heard.output += event.chunk.length
    else heard.missing += event.bytes
  }
  const log = await submission.log(attempt)
  await readTaskLog(log, submission, { follow, tail: undefined }, report, new AbortController().signal)
  return heard
}

it.each(['a', 'b'])('2 nodes, the disk of %s is too small: the command runs to its end', async (name) => {
  scene = await TaskScene.start()
  scene.mesh.get(name).disk.capacityBytes = PRINTED_BYTES / 4
  const submission = scene.submit(['print', String(PIECES), String(PIECE_BYTES)], {
    on: 'b',
    attached: false,
  })
  expect(await scene.finish(submission)).toMatchObject({ state: 'completed', starts: 1 })
  const { output, missing } = await heardBy(submission, false)
  expect(output + missing).toBe(PRINTED_BYTES)
  if (name === 'a') expect(missing).toBeGreaterThan(PRINTED_BYTES / 2)
})

it('3 nodes: late output that a full disk has refused is reported as missing, also after a restart', async () => {
  scene = await TaskScene.start()
  const submission = await scene.running(['lines', '4', '300'], { attached: false, fallback: 'local' })
  await scene.mesh.time.run(700)
  scene.cut('ab', 'bc')
  await scene.finish(submission)
  scene.mesh.get('a').disk.capacityBytes = 0
  scene.heal()
  await scene.mesh.time.run(3000)
  const { output, missing } = await heardBy(await scene.restart(submission.task.taskId), false, 1)
  expect(missing).toBeGreaterThan(0)
  expect(output + missing).toBe(numbered(4).length)
})

it.each([1, 2, 3, 4, 5, 6])(
  'seed %i: disks that are full now and then, and a restart of the submitter: output and what is missing add up',
  async (seed) => {
    const random = new Random(seed)
    scene = await TaskScene.start()
    const { mesh } = scene
    let submission = await scene.running(['lines', '400', '10'], { attached: false })
    const restartAt = random.integer(0, 9)
    for (let step = 0; step < 10; step += 1) {
      const { disk } = mesh.get(random.float() < 0.6 ? 'a' : 'b')
      disk.capacityBytes = random.float() < 0.5 ? random.integer(0, 2000) : Number.POSITIVE_INFINITY
      if (step === restartAt) submission = await scene.restart(submission.task.taskId, 100)
      await mesh.time.run(random.integer(50, 600))
    }
    for (const { disk } of mesh.nodes) disk.capacityBytes = Number.POSITIVE_INFINITY
    const following = heardBy(submission, true)
    const { starts, outcome } = await scene.finish(submission)
    expect(starts).toBe(1)
    for (const { output, missing } of [await following, await heardBy(submission, false)])
      expect(output + missing).toBe(outcome?.outputBytes)
    submission = await scene.restart(submission.task.taskId)
    const { output, missing } = await heardBy(submission, false)
    expect(output + missing).toBe(outcome?.outputBytes)
  },
)

it('2 nodes: the log of a task that has just ended is whole', async () => {
  scene = await TaskScene.start()
  const submission = await scene.running(['lines', '5', '100'], { attached: false })
  const slow = await submission.output.open()
  const append = slow.append.bind(slow)
  slow.append = (...piece) => sleep(scene.mesh.time, 1000).then(() => append(...piece))
  const handle = submission.handle.bind(submission)
  let end: Promise<number> | undefined
  submission.handle = (event) => {
    handle(event)
    if (submission.isEnded) end ??= submission.log(undefined).then((log) => log.end)
  }
  const { outcome } = await scene.finish(submission)
  expect(await end).toBe(outcome?.outputBytes)
})
