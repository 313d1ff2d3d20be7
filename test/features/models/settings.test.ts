import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { MODELS_SETTINGS, modelsConfig } from '../../../src/features/models/settings.ts'
import { loadConfig } from '../../../src/node/config/index.ts'
import { readFeatureSettings } from '../../../src/node/config/load-config.ts'

const dataDir = mkdtempSync(join(tmpdir(), 'populi-models-'))
afterAll(() => rmSync(dataDir, { recursive: true }))

function load(toml: string) {
  writeFileSync(join(dataDir, 'populi.toml'), `[models]\n${toml}`)
  return modelsConfig(
    readFeatureSettings(loadConfig({ features: FEATURES, dataDir, env: {}, flags: {} }), MODELS_SETTINGS),
  )
}

it.each([
  ['', { enabled: false, share: false }],
  [
    'servers = [1, "localhost:1", "http://0.0.0.0:2/v1/", "[::1]:3"]',
    { servers: ['127.0.0.1:1', '127.0.0.1:2', '[::1]:3'] },
  ],
  [
    'start.a = { command = ["x", 99, "--port=$PORT"], min_vram = "2GiB" }',
    { start: [{ name: 'a', command: ['x', '99', '--port=$PORT'], minVramMib: 2048, idleMs: 600_000 }] },
  ],
  [
    'start.a = { command = ["x", "$PORT", "$RPC"], helpers = { command = ["y", "$PORT"], on = "Attic, nas" }, fetch = "nas:My models/a/" }',
    {
      start: [
        { helpers: { machines: 2, on: ['attic', 'nas'] }, fetch: [{ node: 'nas', path: 'My models/a' }] },
      ],
    },
  ],
  ['listen = 4', { listen: ['127.0.0.1:4'] }],
  ['origins = "HTTP://localhost:3000/"', { origins: ['http://localhost:3000'] }],
  ['aliases = { "gpt-4.1" = "a", chat = ["b", "c"] }', { aliases: { 'gpt-4.1': ['a'], chat: ['b', 'c'] } }],
])('reads %j', (toml, config) => {
  expect(load(toml)).toMatchObject(config)
})

it.each([
  ['servers = "192.0.2.1:1"', 'is not on loopback'],
  ['start.a.command = ["x"]', 'in which $PORT stands for the port'],
  ['start.a = { command = ["x", "$PORT"], vram = "1GiB" }', 'vram is none of them'],
  ['start.a = { command = ["x", "$PORT"], idle = "soon" }', 'idle must be'],
  ['start.a = { command = ["x", "$PORT"], helpers.command = ["y", "$PORT"] }', 'must have $RPC'],
  ['start.a = { command = ["x", "$PORT", "$RPC"], helpers.machines = 1 }', 'helpers must be'],
  [
    'start.a = { command = ["x", "$PORT", "$RPC"], helpers = { command = ["$PORT"], machines = 2, on = "a" } }',
    'fewer than 2',
  ],
  ['start.a = { command = ["x", "$PORT"], fetch = "models/a.gguf" }', 'such as ["nas:models/a.gguf"]'],
  ['start.a = { command = ["x", "$PORT"], fetch = "nas:~" }', 'fetch must be'],
  ['start.a.command = ["x", "$PORT", "--rpc", "$RPC"]', 'helpers is needed'],
  ['[models.start.llama-3.3]\ncommand = ["x", "$PORT"]', 'write a name with a dot in quotes'],
  [
    '[models.start.a]\ncommand = ["x", "$PORT"]\nmodels.memory = "1MiB"',
    'move `models.…` above the first table',
  ],
  ['listen = 70000', 'invalid models.listen "70000"'],
  ['origins = "*"', 'without a path, such as'],
  ['aliases.gpt-4.1 = "a"', 'write a name with a dot in quotes'],
])('refuses %j', (toml, says) => {
  expect(() => load(toml)).toThrow(says)
})
