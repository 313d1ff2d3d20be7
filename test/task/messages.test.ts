import { describe, expect, it } from 'vitest'
import { bootMs, CodedError, encode, type NodeId, unixMs } from '../../src/base/index.ts'
import { decodeTaskMessage, encodeTaskMessage, parseOfferEnvelope } from '../../src/task/index.ts'
import { buildTaskOfferMessage } from '../../src/task/submitter-messages.ts'
import { newAttempt } from '../../src/task/task-record.ts'
import { envelope, HOME, L1, newRecord, WORKER } from './support.ts'

const NOW = { wall: unixMs(1), boot: bootMs(1) }

describe('task messages', () => {
  it('are the same after encoding and decoding', () => {
    expect(decodeTaskMessage(encodeTaskMessage(envelope(L1)))).toEqual(envelope(L1))
  })

  it('are refused by code when the type is unknown, the bytes are malformed, or the payload holds no command', () => {
    const codeOf = (work: () => unknown): string => {
      try {
        work()
      } catch (thrown) {
        return thrown instanceof CodedError ? thrown.code : String(thrown)
      }
      return 'accepted'
    }
    expect(codeOf(() => decodeTaskMessage(encode({ type: 'remote_task_dance' })))).toBe('wire.malformed')
    expect(codeOf(() => decodeTaskMessage(encode({ type: 'remote_task_cancel' })))).toBe('wire.malformed')
    expect(codeOf(() => decodeTaskMessage(new Uint8Array([0xff, 0x00])))).toBe('wire.malformed')
    for (const payload of ['', '{', '{}', '{"task_description":"x","command":{"argv":[],"env":{}}}']) {
      expect(codeOf(() => parseOfferEnvelope({ ...envelope(L1), payload }, HOME, NOW.boot))).toBe(
        'wire.malformed',
      )
    }
  })

  it('tell the worker which resources the task needs', () => {
    const resources = { gpus: 2, min_vram_mib: 20_480, labels: ['fast'], same_nvlink: true }
    const record = newRecord({ demand: { resources, session: 'paper', priority: 200 } })
    const message = buildTaskOfferMessage(
      record,
      newAttempt(WORKER, 'worker' as NodeId, 0),
      { isRemote: true, isBound: false },
      NOW.wall,
    )
    if (message.type !== 'remote_task_envelope') expect.fail('no envelope')
    expect(parseOfferEnvelope(message, HOME, NOW.boot)).toMatchObject({ resources })
    expect(JSON.parse(message.payload)).toMatchObject({ session_id: 'paper' })
    expect(parseOfferEnvelope(envelope(L1), HOME, NOW.boot).resources).toBeUndefined()
  })

  it('are refused when the resources make no sense', () => {
    const work = { task_description: 'x', command: { argv: ['x'], env: {} } }
    const payload = JSON.stringify({ ...work, resources: { gpus: -1 } })
    expect(() => parseOfferEnvelope({ ...envelope(L1), payload }, HOME, NOW.boot)).toThrow('resources.gpus')
  })
})
