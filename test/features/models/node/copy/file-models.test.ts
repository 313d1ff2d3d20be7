import { expect, it } from 'vitest'
import { explainUncopyableModel } from '../../../../../src/features/models/node/copy/file-models.ts'
import type { ModelsConfig } from '../../../../../src/features/models/settings.ts'

it.each([
  [['-m', '/m/a b.gguf'], "`populi cp 'desk:/m/a b.gguf' attic:`"],
  [
    ['--model', '/a-00001-of-00002.gguf'],
    '`populi cp desk:/a-00001-of-00002.gguf desk:/a-00002-of-00002.gguf attic:`',
  ],
  [['-hf', 'org/a'], 'download it on the other machine'],
])('a server that the node starts with %j', async (args, hint) => {
  const config = { servers: [], start: [{ name: 'a', command: ['llama-server', ...args] }] }
  const ends = { source: 'desk', target: 'attic' }
  expect((await explainUncopyableModel(config as unknown as ModelsConfig, 'A', ends))?.hint).toContain(hint)
})
