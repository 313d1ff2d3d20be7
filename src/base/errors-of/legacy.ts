import { entry } from '../error-entry.ts'

/** The part of the error registry about requests of legacy clients. */
export const LEGACY_CLIENT_ERRORS = {
  'member.unknown': entry(
    'there is no node "{node}" in this mesh',
    404,
    3,
    '`populi nodes` lists the nodes of the mesh',
  ),
  'claimer.unknown': entry(
    'node "{claimer}" has not joined this mesh',
    403,
    4,
    'let it join first, with `POST /v1/populi/join` or with `populi join INVITE`',
  ),
  'mail.unknown': entry(
    'there is no message {id} for {receiver}',
    404,
    3,
    'nothing to do: the message was already acknowledged',
  ),
  'mail.not_claimer': entry(
    '{claimer} does not hold a claim on message {id}',
    409,
    4,
    'claim the message again; a claim ends by itself when it is not renewed',
  ),
  'mail.full': entry(
    'the mailbox is full: unacknowledged messages take {got} bytes, and the limit is {max}',
    503,
    5,
    'start the clients that handle these messages, then send this one again; no stored message was lost',
  ),
} as const
