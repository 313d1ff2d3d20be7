import { expect, it, vi } from 'vitest'
import { TaskInputs } from '../../../../src/features/files/node/task-inputs.ts'

it('a member is told that its old worker cannot share a copy', async () => {
  const record = {
    taskId: '7',
    work: { command: { files: { shared: '6' } } },
    attempt: { nodeId: 'attic' },
    starts: 0,
    demand: {},
  }
  const submission = { task: { record }, addFolderNotices: vi.fn() }
  const inputs = new TaskInputs({
    client: { serve: async () => ({}) },
    node: {
      submitter: { all: () => [], get: () => submission, find: () => submission },
      features: { lacks: () => true },
    },
    clock: { wall: () => 0 },
    keeperFiles: { catchUp: async () => [], requireResults: async () => undefined },
  } as never)
  await inputs.serve('7' as never, 'peer' as never)
  expect(submission.addFolderNotices).toHaveBeenCalledWith([
    { code: 'files.old_node', text: expect.stringMatching(/^attic needs an update for --shared-folder/) },
  ])
})
