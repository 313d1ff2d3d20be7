/** Decides to whom a process belongs that a GPU driver names by its pid. The processes of the machine are simulated. */
import { expect, test } from 'vitest'
import { findProcessOwner, type ProcessInspector } from '../../src/exec/process-owner.ts'

/**
 * Guardian 10 (marked) has started task 20, which has started 21. 30 is a program of the owner. 40 has ended and was
 * not collected yet.
 */
const PARENTS = new Map([
  [10, 1],
  [20, 10],
  [21, 20],
  [30, 1],
  [40, 1],
])

function facts(more: Partial<ProcessInspector> = {}): ProcessInspector {
  return {
    read: (pid) => {
      const parent = PARENTS.get(pid)
      return parent === undefined ? undefined : { parent, alive: pid !== 40 }
    },
    exists: (pid) => PARENTS.has(pid),
    isMarked: (pid) => pid === 10,
    sharesPids: true,
    ...more,
  }
}

const ownerOf = (pid: number, more?: Partial<ProcessInspector>) => findProcessOwner(pid, 'me', facts(more))

test('a task that has overwritten its environment is known by the guardian above it', () => {
  expect([ownerOf(20), ownerOf(21), ownerOf(30)]).toEqual(['task', 'task', 'foreign'])
  expect(ownerOf(30, { isMarked: (pid) => pid === 30 })).toBe('task')
  expect(ownerOf(process.pid)).toBe('node')
})

test('a process is gone when the kernel says so, and foreign when it is only hidden', () => {
  expect([ownerOf(40), ownerOf(99)]).toEqual(['gone', 'gone'])
  expect(ownerOf(99, { exists: () => true })).toBe('foreign')
  expect(ownerOf(99, { sharesPids: false })).toBe('foreign')
})

test('on this machine: process 1 is foreign, and a pid beyond the highest possible one is gone or foreign', () => {
  expect(findProcessOwner(1, 'me')).toBe('foreign')
  expect(['gone', 'foreign']).toContain(findProcessOwner(2 ** 30, 'me'))
})
