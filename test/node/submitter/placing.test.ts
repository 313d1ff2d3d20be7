import { expect, test } from 'vitest'
import { nodeId } from '../../../src/base/index.ts'
import { checkRequestedNode, resolveFallbackPolicy } from '../../../src/node/submitter/placing.ts'

test.each([
  ['any machine', undefined, {}, 'local'],
  ['another machine by its name', 'attic', {}, 'none'],
  ['this machine by its name', 'desk', {}, 'local'],
  [
    'a GPU of a named machine, so it can only begin again there',
    'attic',
    { resources: { gpus: 1 } },
    'local',
  ],
] as const)('a task asks for %s: without --fallback it is %j', (_, on, demand, fallback) => {
  expect(resolveFallbackPolicy({ on, demand }, nodeId('desk'))).toEqual({ fallback, mayBind: true })
})

test('a node that does not exist is named, with the one that was probably meant', () => {
  const known = [nodeId('desk'), nodeId('attic')]
  const failure = (name: string) => {
    try {
      return checkRequestedNode(name, known)
    } catch (thrown) {
      return thrown
    }
  }
  expect(failure('atic2')).toMatchObject({
    message: 'there is no node "atic2" in this mesh',
    hint: 'did you mean attic? `populi nodes` lists the nodes of the mesh',
  })
  expect(failure('Dexk')).toMatchObject({ code: 'task.no_such_node', details: { meant: 'desk' } })
  expect(failure('ann@desk')).toMatchObject({
    code: 'input.invalid',
    details: { accepts: expect.stringMatching(/ desk$/) },
  })
  expect(failure('moon')).toMatchObject({ hint: '`populi nodes` lists the nodes of the mesh' })
  expect(failure('attic')).toBeUndefined()
})
