import { expect, it } from 'vitest'
import {
  modelDefinitionSchema,
  ollamaModelNameSchema,
} from '../../../../../src/features/models/node/copy/messages.ts'

it('names of all registries pass, and none that leads out of a folder or needs quotes', () => {
  const good = ['qwen3:14b', 'me/a:latest', 'hf.co/Unsloth/A-GGUF:Q4_K_M', 'localhost:5000/me/a:1']
  const bad = ['../a', 'a/../b', '/a', 'a b', '-a', 'a;b', '']
  expect([...good, ...bad].filter((name) => ollamaModelNameSchema.safeParse(name).success)).toEqual(good)
})

it("a source cannot make the target's ollama download, forward or quantise", () => {
  const fields = { system: 'a', from: 'b', remote_host: 'c', quantize: 'd', model: 'e' }
  expect(modelDefinitionSchema.shape.fields.parse(fields)).toEqual({ system: 'a' })
})
