import { expect, test } from 'vitest'
import { chooseKeeper, type KeeperCandidate } from '../../../src/features/keepers/node/choice.ts'

const FREE = { isQuarantined: false, isRetired: false, maintenance: undefined }
const machine = (name: string, record: object = {}, more: object = {}) =>
  ({
    peer: name,
    name,
    isAdmin: true,
    isReachable: true,
    adminState: FREE,
    ...more,
    record: { remote_execute: true, ...record },
  }) as unknown as KeeperCandidate
const chosen = (machines: readonly KeeperCandidate[], on: string[] = [], related: string[] = []) => {
  const keeper = chooseKeeper(machines, { on, related: related as never })
  return typeof keeper === 'string' ? keeper : keeper.name
}

const desk = machine('desk', { gpus: [{}] })
const nas = machine('nas')

test('the keeper of related tasks comes first, then the named machine, then one without GPUs', () => {
  expect(chosen([desk, nas])).toBe('nas')
  expect(chosen([desk, nas], ['desk'])).toBe('desk')
  expect(chosen([desk, nas], ['desk'], ['nas'])).toBe('nas')
})

test('a workstation keeps only tasks that name it, and a laptop none', () => {
  const sleepers = [machine('pc', { fleet_role: 'workstation' }), machine('thinkpad', { laptop: true })]
  expect(chosen(sleepers, ['pc'])).toBe('pc')
  expect(chosen(sleepers, ['thinkpad'])).toBe('thinkpad: it has a battery; pc: it is a machine that sleeps')
})

test.each([
  [machine('a', { remote_execute: false }), 'it does not lend itself (`populi lend on`)'],
  [machine('a', {}, { isAdmin: false }), 'it is no admin'],
  [machine('a', {}, { isReachable: false }), 'it is out of reach'],
  [machine('a', {}, { adminState: { ...FREE, isQuarantined: true } }), 'it is quarantined'],
])('a machine that cannot keep a task is named with the reason %#', (one, why) => {
  expect(chosen([one], ['a'])).toBe(`a: ${why}`)
})

test('a rented machine keeps a task with secrets only when the task names it', () => {
  const rented = machine('pod', { provider: 'runpod' })
  const wishes = { related: [], hasSecrets: true }
  expect(chooseKeeper([rented], { ...wishes, on: [] })).toBe('pod: it is rented, and the task has secrets')
  expect(chooseKeeper([rented], { ...wishes, on: ['pod'] })).toBe(rented)
  expect(chosen([rented])).toBe('pod')
})

test('a task joins the queue of earlier tasks, even if it names another machine', () => {
  expect(chooseKeeper([desk, nas], { on: ['desk'], related: [], queues: [nas.peer] })).toBe(nas)
})
