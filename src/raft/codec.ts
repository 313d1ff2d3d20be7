/**
 * Raft messages as bytes. The messages that a server has for one peer at one moment travel in one frame, a CBOR array
 * `[from, to, [message, …]]` with each message as `[type, term, field, …]`. An append ends with the `term, kind, data`
 * of each entry. Indexes are not sent: they follow from `prevIndex`, so entries on the wire cannot have gaps. The
 * version of the protocol belongs to the stream that carries the frames.
 *
 * Fields are checked by hand instead of by schemas, which take three times as long for a batch of entries.
 */

import {
  assert,
  CodedError,
  decodeUnchecked,
  encode,
  LIMITS,
  logIndex,
  type PeerId,
  present,
  unreachable,
} from '../base/index.ts'
import { FieldReader } from './codec-fields.ts'
import type { Entry, EntryKind } from './entry.ts'
import { entryBytes } from './log.ts'
import type { RaftMessage, RaftMessageHeader } from './messages.ts'

const WHAT = 'raft message'
/** The position of a type is its code on the wire. Add new types at the end and never reorder. */
const TYPES = [
  'pre-vote-request',
  'pre-vote-response',
  'vote-request',
  'vote-response',
  'append-request',
  'append-accepted',
  'append-rejected',
  'heartbeat-request',
  'heartbeat-response',
  'install-snapshot',
  'timeout-now',
] as const satisfies readonly RaftMessage['type'][]
const KINDS = ['empty', 'command', 'configuration'] as const satisfies readonly EntryKind[]

/** Upper bounds for the size of a frame and of a message without the data in them. */
const FRAME_BYTES = 256
const MESSAGE_BYTES = 64

/**
 * Encodes a non-empty list of messages to one peer, in order. Produces one frame, or several if `LIMITS.peerMessageBytesMax` requires it.
 * A single oversized message, which can only be a snapshot, yields an oversized frame.
 */
export function encodeRaftFrames(messages: readonly RaftMessage[]): readonly Uint8Array[] {
  const { from, to } = present(messages[0], 'a message to encode')
  assert(
    messages.every((message) => message.from === from && message.to === to),
    'a frame is from one server to one other',
  )
  const frames: Uint8Array[] = []
  let first = 0
  let bytes = FRAME_BYTES
  const close = (end: number): void => {
    if (end > first) frames.push(encode([from, to, messages.slice(first, end).map(wireOf)]))
    first = end
    bytes = FRAME_BYTES
  }
  messages.forEach((message, at) => {
    const size = sizeOf(message)
    if (bytes + size > LIMITS.peerMessageBytesMax) close(at)
    bytes += size
  })
  close(messages.length)
  return frames
}

/** An upper bound for the size of the message in a frame. */
function sizeOf(message: RaftMessage): number {
  if (message.type === 'install-snapshot') {
    const { configuration, data } = message.snapshot
    return MESSAGE_BYTES + configuration.byteLength + data.byteLength
  }
  if (message.type !== 'append-request') return MESSAGE_BYTES
  return message.entries.reduce((sum, entry) => sum + entryBytes(entry.data), MESSAGE_BYTES)
}

function wireOf(message: RaftMessage): readonly unknown[] {
  const head = [TYPES.indexOf(message.type), message.term]
  switch (message.type) {
    case 'pre-vote-request':
      return [...head, message.lastIndex, message.lastTerm]
    case 'vote-request':
      return [...head, message.lastIndex, message.lastTerm, message.isTransfer]
    case 'pre-vote-response':
    case 'vote-response':
      return [...head, message.granted]
    case 'append-request': {
      const fields: unknown[] = [...head, message.prevIndex, message.prevTerm, message.commitIndex]
      for (const { term, kind, data } of message.entries) fields.push(term, KINDS.indexOf(kind), data)
      return fields
    }
    case 'append-accepted':
      return [...head, message.matchIndex]
    case 'append-rejected':
      return [...head, message.rejectedIndex, message.hintIndex, message.hintTerm]
    case 'heartbeat-request':
      return [...head, message.commitIndex, message.round, message.pace]
    case 'heartbeat-response':
      return [...head, message.round]
    case 'install-snapshot': {
      const { index, term, configuration, data } = message.snapshot
      return [...head, index, term, configuration, data]
    }
    case 'timeout-now':
      return head
    default:
      return unreachable(message)
  }
}

/**
 * @throws CodedError `wire.malformed`, or `wire.unknown_type` for an unknown type. The
 * returned messages have the right shape; `RaftCore.step` judges whether they make sense.
 */
export function decodeRaftFrame(bytes: Uint8Array): readonly RaftMessage[] {
  const frame = new FieldReader(WHAT, decodeUnchecked(bytes, WHAT))
  const from = frame.peer()
  const to = frame.peer()
  const messages = frame.list((fields) => readMessage(from, to, fields))
  frame.end()
  return messages
}

function readMessage(from: PeerId, to: PeerId, fields: FieldReader): RaftMessage {
  const code = fields.integer()
  const type = TYPES[code]
  if (type === undefined) throw new CodedError('wire.unknown_type', { what: WHAT, got: code })
  const message = readFields(type, { from, to, term: fields.term() }, fields)
  fields.end()
  return message
}

function readFields(
  type: RaftMessage['type'],
  envelope: RaftMessageHeader,
  fields: FieldReader,
): RaftMessage {
  const { from, to, term } = envelope
  switch (type) {
    case 'pre-vote-request':
      return { type, from, to, term, lastIndex: fields.index(), lastTerm: fields.term() }
    case 'vote-request': {
      const end = { lastIndex: fields.index(), lastTerm: fields.term() }
      return { type, from, to, term, ...end, isTransfer: fields.boolean() }
    }
    case 'pre-vote-response':
    case 'vote-response':
      return { type, from, to, term, granted: fields.boolean() }
    case 'append-request':
      return readAppend(envelope, fields)
    case 'append-accepted':
      return { type, from, to, term, matchIndex: fields.index() }
    case 'append-rejected': {
      const rejectedIndex = fields.index()
      return { type, from, to, term, rejectedIndex, hintIndex: fields.index(), hintTerm: fields.term() }
    }
    case 'heartbeat-request':
      return { type, from, to, term, commitIndex: fields.index(), round: fields.index(), pace: fields.pace() }
    case 'heartbeat-response':
      return { type, from, to, term, round: fields.index() }
    case 'install-snapshot': {
      const end = { index: fields.index(), term: fields.term() }
      const snapshot = { ...end, configuration: fields.bytes(), data: fields.bytes() }
      return { type, from, to, term, snapshot }
    }
    case 'timeout-now':
      return { type, from, to, term }
    default:
      return unreachable(type)
  }
}

function readAppend({ from, to, term }: RaftMessageHeader, fields: FieldReader): RaftMessage {
  const prevIndex = fields.index()
  const prevTerm = fields.term()
  const commitIndex = fields.index()
  const entries: Entry[] = []
  while (!fields.isAtEnd) {
    const entryTerm = fields.term()
    const kind = KINDS[fields.integer()]
    if (kind === undefined) throw fields.malformed('an entry kind')
    const index = logIndex(prevIndex + 1 + entries.length)
    entries.push({ index, term: entryTerm, kind, data: fields.bytes() })
  }
  return { type: 'append-request', from, to, term, prevIndex, prevTerm, commitIndex, entries }
}
