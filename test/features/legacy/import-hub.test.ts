import { beforeEach, expect, test, vi } from 'vitest'
import { unixMs } from '../../../src/base/index.ts'
import type { HubContents } from '../../../src/features/legacy/node/hub-files.ts'
import * as hubFiles from '../../../src/features/legacy/node/hub-files.ts'
import { cli } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'

const lease = (scopeKey: string) =>
  ({ kind: 'lease', scopeKey, holder: 'n1', expiresUnixMs: unixMs(9) }) as const
const token = (key: string) => ({ kind: 'token', key, forgetUnixMs: unixMs(9) }) as const
const CONTENTS: HubContents = {
  items: [lease('task:7'), ...Array.from({ length: 60 }, (_, at) => token(`t${at}`))],
  leftOut: [{ what: 'nodes', count: 2, why: 'they join by themselves' }],
}

beforeEach(() => {
  const readLegacyHubFiles = vi.spyOn(hubFiles, 'readLegacyHubFiles').mockResolvedValue(CONTENTS)
  return () => readLegacyHubFiles.mockRestore()
})

test('import-hub: says what would be taken, and takes nothing', async () => {
  const control = new FakeControl()
  const { out, code } = await cli(['import-hub', '/hub'], { control })
  expect(out).toBe(
    [
      'COUNT  WHAT         OUTCOME',
      '    1  leases       lease.held',
      '   60  used tokens  would be imported',
      '    2  nodes        not imported: they join by themselves',
      'Nothing was changed. To import the data, add --apply.',
      '',
    ].join('\n'),
  )
  expect(code).toBe(0)
  expect(control.imported.map(({ isTrial, items }) => [isTrial, items.length])).toEqual([
    [true, 50],
    [true, 11],
  ])
})

test('import-hub --apply: takes it, under the name of the hub; --json for programs', async () => {
  const control = new FakeControl()
  const args = ['import-hub', '/hub', '--apply', '--source', 'attic', '--json']
  const { out } = await cli(args, { control })
  expect(JSON.parse(out)).toMatchObject({
    folder: '/hub',
    source: 'attic',
    isTrial: false,
    rows: [
      { what: 'leases', count: 1, outcome: 'lease.held' },
      { count: 60, outcome: 'taken' },
      { count: 2 },
    ],
  })
  expect(control.imported[0]).toMatchObject({ source: 'attic', isTrial: false })
})
