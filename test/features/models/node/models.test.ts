import { PassThrough } from 'node:stream'
import { expect, it, vi } from 'vitest'
import { CodedError } from '../../../../src/base/index.ts'
import type { ModelsContext } from '../../../../src/features/models/node/context.ts'
import { Models } from '../../../../src/features/models/node/models.ts'
import type { ModelsConfig } from '../../../../src/features/models/settings.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'

const CONFIG: ModelsConfig = {
  enabled: true,
  share: true,
  listen: [],
  servers: [],
  origins: [],
  aliases: {},
  start: [],
  memoryMib: undefined,
  keyFiles: {},
  waitMs: 0,
}

it.each([
  { share: true, mayLend: true, serves: true },
  { share: false, mayLend: true, serves: false },
  { share: true, mayLend: false, serves: false },
])(
  'the node with the servers decides about a stream, whatever the asking node believes: %j',
  async ({ share, mayLend, serves }) => {
    const time = new VirtualTime()
    const streams = { handle: vi.fn() }
    const context = {
      streams,
      clock: time,
      meta: { get: () => undefined },
      scheduler: time,
      gpus: {},
      rpc: { handle: () => undefined },
      refreshRecord: () => undefined,
      rights: { refusalHere: () => (mayLend ? undefined : new CodedError('role.not_allowed')) },
    }
    const models = new Models(context as unknown as ModelsContext, {
      dataDir: '',
      readConfig: () => CONFIG,
      sharesAtStart: share,
    })
    await models.follow({ ...CONFIG, share })
    const stream = new PassThrough()
    streams.handle.mock.lastCall?.[1]('laptop', stream)
    expect([!stream.destroyed, models.version !== undefined]).toEqual([serves, serves])
    await models.stop()
  },
)
