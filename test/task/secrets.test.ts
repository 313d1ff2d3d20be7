import { expect, test } from 'vitest'
import { redactSecretSources, secretsToMask } from '../../src/task/secrets.ts'

function isMasked(name: string, value: string, source: string) {
  // The way of a keeper, and then of an offer.
  const secrets = redactSecretSources(redactSecretSources({ [name]: source }))
  return secretsToMask({ command: { argv: ['x'], env: { [name]: value }, secrets } }).length > 0
}

test.each([
  ['LR', '0.000001'],
  ['TOKENIZER', 'bert-base-uncased'],
  ['SEED', '20240101'],
  ['AUTHOR', 'Jürgen Meier'],
  ['LABEL_MAPPING', '{"cat": 0, "dog": 1}'],
  ['ENCODER', 'all-MiniLM-L6-v2'],
  ['OUT', '/data/run_20240101'],
  ['C', 'C:\\new\\tmp'],
  ['ENV', 'production'],
  ['MODEL', 'meta-llama/Llama-3.1-8B'],
  ['API', 'http://localhost:8000/v1'],
  ['DATA', '/srv/data/resnet50'],
])('%s=%s is masked only if it was asked for as a secret', (name, value) => {
  expect(['/home/.env', 'shell', 'store'].map((source) => isMasked(name, value, source))).toEqual([
    false,
    true,
    true,
  ])
})

test.each([
  ['DB_PASSWORD', 'production'],
  ['PGPASSWORD', '12345678'],
  ['SEED', 'tiger maple canoe violin'],
  ['AUTHORIZATION', 'Basic garden'],
  ['DB', 'host=nas password=garden'],
  ['HF', 'hf_xYzAbCdEfGh12ijKL'],
  ['DATABASE_URL', 'postgres://me:garden@nas/db'],
  ['ID', '14cc248819a34a0d8271de8caae623c9'],
])('%s=%s of an env file is masked', (name, value) => expect(isMasked(name, value, '/home/.env')).toBe(true))
