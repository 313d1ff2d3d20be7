import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { LIMITS } from '../../../../../src/base/index.ts'
import type { CopyContext } from '../../../../../src/features/models/node/copy/context.ts'
import { modelDefinitionSchema } from '../../../../../src/features/models/node/copy/messages.ts'
import { Ollama } from '../../../../../src/features/models/node/copy/ollama.ts'
import { ModelCopySender } from '../../../../../src/features/models/node/copy/sent-models.ts'
import { VirtualTime } from '../../../../node/support/virtual-time.ts'

const WEIGHTS = `sha256:${'a'.repeat(64)}`
const CONFIG = `sha256:${'c'.repeat(64)}`

const [A, B] = ['host/me/a', 'host/me/b']

async function playOllama(): Promise<void> {
  const store = await mkdtemp(join(tmpdir(), 'populi-store-'))
  onTestFinished(() => rm(store, { recursive: true }))
  const blob = (digest: string): string => join(store, 'blobs', digest.replace(':', '-'))
  const layer = (digest: string): object => ({
    mediaType: 'application/vnd.ollama.image.model',
    digest,
    size: 2,
  })
  for (const folder of ['blobs', 'manifests/host/me/a']) await mkdir(join(store, folder), { recursive: true })
  for (const digest of [WEIGHTS, CONFIG]) await writeFile(blob(digest), '{}')
  await writeFile(
    join(store, 'manifests/host/me/a/latest'),
    JSON.stringify({ config: layer(CONFIG), layers: [layer(WEIGHTS)] }),
  )
  const traits = Object.fromEntries(
    modelDefinitionSchema.shape.traits.keyType.options.map((part) => [part, 'h']),
  )
  const show = async (): Promise<object> => ({ path: blob(WEIGHTS), traits })
  const ollama = Object.assign(new Ollama('127.0.0.1:0'), { names: [A, B], show })
  const find = vi.spyOn(Ollama, 'find').mockResolvedValue([ollama])
  onTestFinished(() => find.mockRestore())
}

const [DESK, ATTIC, NAS] = ['A', 'B', 'C'].map((letter) => `12D3KooW${letter.repeat(44)}`)

it('an offer lets one node read one model, and keeps the source awake until the target has been silent for too long', async () => {
  await playOllama()
  const time = new VirtualTime()
  const handlers = new Map<string, (input: object, from: unknown) => unknown>()
  const client = { serve: vi.fn(async () => ({ id: 'tree' })), stopServing: vi.fn(async () => undefined) }
  let isAwake = false
  const context = {
    scheduler: time,
    clock: time,
    nameOf: String,
    adminState: () => ({}),
    readConfig: () => ({}),
    rpc: { handle: ({ name }: { name: string }, handler: never) => handlers.set(name, handler) },
    transport: { self: DESK, want: () => undefined },
    remote: { remoteExecute: true, leaseGating: true },
    events: { record: () => undefined },
    files: () => ({ client }),
    awakeDuring: async (work: Promise<void>) => {
      isAwake = true
      await work
      isAwake = false
    },
  }
  new ModelCopySender(context as unknown as CopyContext)
  const read = async (from: unknown, model: string, digest: string): Promise<unknown> =>
    Promise.resolve()
      .then(() => handlers.get('models.blob')?.({ model, digest }, from))
      .catch(({ code }) => code)
  await handlers.get('models.offer')?.({ model: A, to: ATTIC }, DESK)
  expect([await read(NAS, A, WEIGHTS), await read(ATTIC, B, WEIGHTS), await read(ATTIC, A, CONFIG)]).toEqual([
    'models.not_offered',
    'models.not_offered',
    'models.changed',
  ])
  expect(client.serve).not.toHaveBeenCalled()
  expect(await read(ATTIC, A, WEIGHTS)).toEqual({ id: 'tree' })
  await time.run(LIMITS.copySilenceMsMax - 1000)
  expect(isAwake).toBe(true)
  await time.run(2000)
  expect([await read(ATTIC, A, WEIGHTS), isAwake]).toEqual(['models.not_offered', false])
  expect(client.stopServing).toHaveBeenCalledWith('tree')
})
