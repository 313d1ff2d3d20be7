/** How a node polls the inbox of a legacy orchestrator. */
import { expect, it, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { REMOTE_TASK_CANCEL_TYPE, REMOTE_TASK_ENVELOPE_TYPE } from '../../../src/contract/index.ts'
import { readLocalInbox } from '../../../src/features/legacy/node/index.ts'
import { encodeMailMessage } from '../../../src/features/legacy/node/legacy-messages.ts'
import { OrchestratorInboxWorker } from '../../../src/features/legacy/node/legacy-work.ts'

const payload = JSON.stringify({ idempotency_key: 'key', task_id: 1, payload: '' })
const others = Array.from({ length: 300 }, () => 'other')

it.each([
  ['between the envelope and the cancel', [REMOTE_TASK_ENVELOPE_TYPE, ...others, REMOTE_TASK_CANCEL_TYPE]],
  ['after the cancel', [REMOTE_TASK_ENVELOPE_TYPE, REMOTE_TASK_CANCEL_TYPE, ...others]],
])('discards a cancelled task with 300 messages %s', (_, types) => {
  const rows = types.map((type, at) => ({
    id: at + 1,
    ...encodeMailMessage({ sender: '1', receiver: '2', type, payload, priority: 128 }),
  }))
  const mailbox = { list: (_agent: string, _before: number, max: number) => rows.toReversed().slice(0, max) }
  const host = { node: { authority: { machine: { legacy: { mailbox } } } } }
  const acknowledge = vi.fn(async () => undefined)

  new OrchestratorInboxWorker({
    inbox: () => readLocalInbox(host as never, '2'),
    mesh: { acknowledge },
    remote: { lends: true },
    logger: silentLogger,
    scheduler: { every: (_ms: number, poll: () => void) => poll() },
  } as never).start()

  expect(acknowledge.mock.calls).toEqual([['2', 1]])
})
