import { expect, it } from 'vitest'
import { CodedError } from '../../../../../src/base/index.ts'
import type { CopyContext } from '../../../../../src/features/models/node/copy/context.ts'
import { CopyCommand } from '../../../../../src/features/models/node/copy/copy-command.ts'
import { OFFER_MODEL } from '../../../../../src/features/models/node/copy/messages.ts'

interface Machine {
  readonly weights?: string
  readonly kind?: string
  readonly surface?: string
  readonly isQuarantined?: boolean
}

/** The machine that a laptop without models asks for an offer, or the error. */
async function sourceFor(model: string, machines: Readonly<Record<string, Machine>>): Promise<string> {
  const all: Readonly<Record<string, Machine>> = { attic: {}, ...machines }
  let source: string | undefined
  const request = async (peer: string, kind: unknown): Promise<unknown> => {
    const { weights, kind: server = 'ollama' } = all[peer] ?? {}
    if (kind !== OFFER_MODEL) return { offers: weights ? [{ name: 'a:latest', kind: server, weights }] : [] }
    source = peer
    throw new CodedError('node.stopping')
  }
  const context = {
    rpc: { request },
    nameOf: String,
    peerOf: String,
    names: () => Object.keys(all),
    versionAt: () => 1,
    transport: { self: 'laptop', canReach: () => true },
    remote: { remoteExecute: true, leaseGating: true },
    adminState: (peer: string) => ({ isQuarantined: all[peer]?.isQuarantined }),
    readConfig: () => ({ servers: [], start: [] }),
    contacted: async () => undefined,
    nodes: () =>
      Object.entries(all).map(([peer, { surface }]) => ({ peer, nodeId: peer, status: 'alive', surface })),
  }
  return new CopyCommand(context as unknown as CopyContext)
    .run({ model, to: 'attic', replaces: false }, async () => undefined, new AbortController().signal)
    .then(
      () => 'nothing to copy',
      ({ code }: CodedError) => source ?? code,
    )
}

const HAS = { weights: 'blob:1' }

it.each<[string, string, Record<string, Machine>, string]>([
  ['an ollama comes before a llama-server', 'a', { desk: { ...HAS, kind: 'llama-server' }, nas: HAS }, 'nas'],
  ['a quarantined node is passed over', 'a', { desk: { ...HAS, isQuarantined: true }, nas: HAS }, 'nas'],
  ['a quarantined source is named', 'a', { desk: { ...HAS, isQuarantined: true } }, 'files.barred'],
  ['different models need a choice', 'a', { desk: HAS, nas: { weights: 'blob:2' } }, 'models.ambiguous'],
  ['a name chooses', 'a@NAS', { desk: HAS, nas: { weights: 'blob:2' } }, 'nas'],
  [
    'a rented machine is no source unless it is named',
    'a',
    { box: { ...HAS, surface: 'cloud' } },
    'models.unknown',
  ],
  ['only the target has the model', 'a', { attic: HAS }, 'nothing to copy'],
])('%s', async (_, model, machines, expected) => {
  expect(await sourceFor(model, machines)).toBe(expected)
})
