import { describe, expect, it } from 'vitest'
import { mayHandleMessage } from '../../src/authority/claim-policy.ts'
import type { MailMessage } from '../../src/authority/legacy-rows.ts'
import { unixMs } from '../../src/base/index.ts'

const message = (about: Partial<MailMessage>): MailMessage => ({
  id: 1,
  receiver: '1',
  priority: 128,
  createdUnixMs: unixMs(0),
  dedupeKey: undefined,
  privacyClass: undefined,
  taskKind: undefined,
  senderNodeId: undefined,
  content: new Uint8Array(),
  ...about,
})

describe('the messages that a node may handle', () => {
  it.each([
    [undefined, undefined, undefined, true],
    [' ', 'trusted_mesh', undefined, true],
    [undefined, 'public', undefined, false],
    ['public', undefined, undefined, false],
    ['Public ', ' PRIVATE', undefined, false],
    ['public', 'public', undefined, true],
    ['public', 'trusted_mesh', undefined, true],
    ['private', undefined, undefined, true],
    ['private', 'public', undefined, false],
    ['trusted', 'public', undefined, false],
    ['trusted_only', 'private', 'new', false],
    ['trusted_only', 'private', 'degraded', true],
    ['trusted_only', 'private', undefined, true],
    ['trusted_only', 'public', undefined, false],
    ['private', 'private', 'new', true],
    ['of its own', 'public', 'new', true],
  ])('message %j, node %j of trust %j: %j', (privacyClass, visibility, trust, expected) => {
    const node = { visibility, trust_tier: trust }
    expect(mayHandleMessage(message({ privacyClass }), node, undefined)).toBe(expected)
  })

  const policy = {
    public_mesh_opt_in: true,
    min_priority: 10,
    slots: [{ task_kind: 'text_infer' }, { task_kind: 'embed' }],
  }
  it.each<[string, Partial<MailMessage>, object, string | undefined, boolean]>([
    ['as donated', {}, {}, undefined, true],
    ['not opted in', {}, { public_mesh_opt_in: false }, undefined, false],
    ['below its priority', { priority: 9 }, {}, undefined, false],
    ['of a kind without a slot', { taskKind: 'image_gen' }, {}, undefined, false],
    ['of a kind with a slot', { taskKind: 'Embed' }, {}, undefined, true],
    ['of a kind by its other name', { taskKind: 'textinfer' }, {}, undefined, true],
    [
      'of a kind by its own name, as the older server had it',
      { taskKind: 'text_infer' },
      {},
      undefined,
      false,
    ],
    ['of a denied user', {}, { denied_users: ['eve'] }, 'eve', false],
    ['of another user', {}, { denied_users: ['eve'] }, 'ann', true],
    ['of nobody known, with a list of users', {}, { allowed_users: ['ann'] }, undefined, false],
    ['of an allowed user', {}, { allowed_users: ['ann'] }, 'ann', true],
    ['with lists that are null', {}, { allowed_users: null, denied_users: null }, undefined, true],
  ])('a public message for a donor: %s', (_, about, changes, owner, expected) => {
    const node = { visibility: 'public', donation_policy: { ...policy, ...changes } }
    expect(mayHandleMessage(message({ privacyClass: 'public', ...about }), node, owner)).toBe(expected)
  })
})
