import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { serverKeyOf } from '../../../src/base/index.ts'
import { ServerKeys } from '../../../src/features/servers/node/server-key.ts'
import type { RunRequest } from '../../../src/node/control/index.ts'
import { temporaryFolder } from '../files/process/support.ts'

function scene(path = join(temporaryFolder(), 'servers.json')) {
  const self = { peerId: 'peer', nodeId: 'laptop' }
  const demand = { resources: { restart: 'always' } }
  /** Each call is a new start of the node, with these tasks in its journal. */
  return (name: string | undefined, ...tasks: object[]) => {
    const listTasks = () => tasks.map((one) => ({ name, node: 'desk', ...one }) as never)
    const keys = new ServerKeys({ path, self, listTasks, existing: (typed) => typed })
    const request = keys.assign({ name, on: 'desk', argv: ['app'], demand } as unknown as RunRequest)
    return { key: serverKeyOf(request.demand?.resources), keeper: request.keeper }
  }
}

it('a name keeps the random key that version 0.5 gave to its last server, also without its tasks', () => {
  const submit = scene()
  const [usual, random] = [submit('web').key, 'f'.repeat(32)]
  expect(submit('web', { server: random, endedUnixMs: 2 }, { server: usual, endedUnixMs: 1 }).key).toBe(
    random,
  )
  expect(submit('web').key).toBe(random)
  expect(submit('web', { server: usual, submitter: 'nas' }, { server: random, endedUnixMs: 2 })).toEqual({
    key: usual,
    keeper: 'nas',
  })
})

it('a renamed server keeps its data, and its old name does not replace it', () => {
  const submit = scene()
  const { key } = submit('web')
  expect(submit('web', { name: 'site', server: key }).key).not.toBe(key)
  expect(submit('site').key).toBe(key)
})

it('without a name, a second server has data of its own', () => {
  const submit = scene()
  const { key } = submit(undefined)
  expect(submit(undefined, { server: key }).key).not.toBe(key)
  expect(submit(undefined, { server: key, endedUnixMs: 1 }).key).toBe(key)
})

it('a damaged file of names refuses the server, and is not overwritten', () => {
  const path = join(temporaryFolder(), 'servers.json')
  writeFileSync(path, '[{"on":')
  expect(() => scene(path)('web', { server: 'f'.repeat(32) })).toThrow('the file is damaged')
  expect(readFileSync(path, 'utf8')).toBe('[{"on":')
})
