import { hash } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { modelDefinitionSchema } from '../../../../../src/features/models/node/copy/messages.ts'
import { readModelDefinition } from '../../../../../src/features/models/node/copy/ollama-store.ts'

it('the manifest is the one that this version of ollama reads, and an unknown layout is named', async () => {
  const store = mkdtempSync(join(tmpdir(), 'populi-store-'))
  onTestFinished(() => rmSync(store, { recursive: true }))
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(store, path)), { recursive: true })
    writeFileSync(join(store, path), text)
  }
  const blobPath = (text: string): string => `blobs/sha256-${hash('sha256', text)}`
  const layer = (kind: string, text: string) => {
    write(blobPath(text), text)
    return {
      mediaType: `application/vnd.ollama.${kind}`,
      digest: `sha256:${hash('sha256', text)}`,
      size: text.length,
    }
  }
  const layers = [layer('image.model', 'weights'), layer('manifest.list.v2+json', '{}')]
  const manifest = (system: string) => ({
    config: layer('config', '{}'),
    layers: [...layers, layer('image.system', system)],
  })
  const traits = Object.fromEntries(
    modelDefinitionSchema.shape.traits.keyType.options.map((part) => [part, 'x']),
  )
  const read = (runner?: string) => {
    const show = async () => ({ path: join(store, blobPath('weights')), runner, traits })
    return readModelDefinition(
      { address: '127.0.0.1:0', show, version: async () => '9.0' } as never,
      'a:latest',
      'desk',
    ).then(
      ({ fields }) => fields.system,
      ({ code }) => code,
    )
  }
  expect(await read('ggml')).toBe('models.store_unknown')
  write('manifests/ollama.com/library/a/latest', JSON.stringify(manifest('legacy')))
  expect(await read('ggml')).toBe('legacy')
  const manifests = [
    { runner: 'ggml', ...manifest('inline') },
    { runner: 'llamacpp', ...layer('manifest', JSON.stringify(manifest('by digest'))) },
  ]
  write('manifests-v2/ollama.com/library/a/latest', JSON.stringify({ manifests }))
  expect(await Promise.all([undefined, 'ggml', 'llamacpp', 'other'].map(read))).toEqual([
    'legacy',
    'inline',
    'by digest',
    'models.store_unknown',
  ])
})
