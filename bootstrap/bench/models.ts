/**
 * `bench models`: what the model proxy costs, on the machine with the server and on another one. The ways to the
 * same server take turns, so that a busy moment hits all of them.
 */

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { controlClient } from '../testbeds/control-client.ts'
import { formMesh } from '../testbeds/form-mesh.ts'
import {
  isInstalled,
  llamaServer,
  modelIn,
  ServerProcess,
  toolPath,
} from '../testbeds/models/real-servers.ts'
import { canSplit } from '../testbeds/models/split.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { measureSplit, SPLIT_TABLE } from './split-model.ts'
import { median, rounded } from './stats.ts'

const INSTALLER = fileURLToPath(new URL('../testbeds/models/install.sh', import.meta.url))
const PACED = fileURLToPath(new URL('paced-model-main.ts', import.meta.url))
/** LiteLLM needs a key. All ways get it, so that their requests are equal. */
const KEY = `sk-${randomBytes(32).toString('hex')}`
const STREAM_ROUNDS = 3
const STREAM_TOKENS = 128

/** One way to the servers, with its samples. */
interface Way {
  readonly urlOf: (model: string) => string
  readonly firstMs: number[]
  readonly rates: { readonly tiny: number[]; readonly paced: number[] }
}

const wayTo = (urlOf: Way['urlOf']): Way => ({ urlOf, firstMs: [], rates: { tiny: [], paced: [] } })

export async function reportModels(bench: Bench): Promise<Report> {
  const { options, folder, say, started } = bench
  const hasPeer = options.peer !== undefined
  if (!isInstalled(hasPeer ? 'litellm' : 'llama-server')) {
    say('installing the model servers')
    await promisify(execFile)(INSTALLER, hasPeer ? ['litellm'] : [])
  }
  const slots = [
    '--parallel',
    `${options.clients}`,
    '--ctx-size',
    `${256 * options.clients}`,
    '--threads-http',
    `${5 * options.clients}`,
  ]
  const tiny = await started(llamaServer(folder, '--model', modelIn(folder), '--alias', 'tiny', ...slots))
  const paced = await started(new ServerProcess((port) => ({ argv: [process.execPath, PACED, `${port}`] })))
  const [deskUrl = '', laptopUrl = ''] = await startNodes(bench, [tiny, paced])
  const proxy = hasPeer ? await started(liteLlm(folder, { tiny, paced })) : undefined
  const straight = wayTo((model) => (model === 'tiny' ? tiny : paced).url)
  const [here, other, peer] = [wayTo(() => deskUrl), wayTo(() => laptopUrl), proxy && wayTo(() => proxy.url)]
  say(`${options.clients} streams, and ${options.rounds} first tokens for each way`)
  await measure([straight, here, other, ...(peer === undefined ? [] : [peer])], options)

  const server = {
    firstTokenMs: rounded(median(straight.firstMs)),
    pacedTokensPerSecond: Math.round(median(straight.rates.paced)),
    cpuTokensPerSecond: Math.round(median(straight.rates.tiny)),
  }
  say(
    `straight     first token ${server.firstTokenMs} ms   tokens/s: paced ${server.pacedTokensPerSecond}, llama-server ${server.cpuTokensPerSecond}`,
  )
  const statisticsOf = (name: string, { firstMs, rates }: Way) => {
    const firstTokenOverheadMs = rounded(median(firstMs) - median(straight.firstMs))
    const tokensPerSecondShare = rounded(median(rates.paced) / median(straight.rates.paced), 3)
    const cpuTokensPerSecondShare = rounded(median(rates.tiny) / median(straight.rates.tiny), 3)
    say(
      `${name.padEnd(12)} ${firstTokenOverheadMs} ms later   share of tokens/s: paced ${tokensPerSecondShare}, llama-server ${cpuTokensPerSecondShare}`,
    )
    return { firstTokenOverheadMs, tokensPerSecondShare, cpuTokensPerSecondShare }
  }
  const ours = {
    ...statisticsOf('one node', here),
    twoNodes: statisticsOf('two nodes', other),
    server,
    ...(canSplit && { split: await measureSplit(bench, deskUrl) }),
  }
  if (peer === undefined) return { ours, peer: null, ratio: null }
  const theirs = statisticsOf('LiteLLM', peer)
  return {
    ours,
    peer: theirs,
    ratio: { firstTokenOverheadMs: rounded(ours.firstTokenOverheadMs / theirs.firstTokenOverheadMs, 3) },
  }
}

async function measure(ways: readonly Way[], { rounds, clients }: Bench['options']): Promise<void> {
  for (let round = 0; round < STREAM_ROUNDS; round++)
    for (const model of ['paced', 'tiny'] as const)
      for (const way of ways) {
        const begin = performance.now()
        await Promise.all(Array.from({ length: clients }, () => chat(way, model, STREAM_TOKENS)))
        way.rates[model].push((1000 * clients * STREAM_TOKENS) / (performance.now() - begin))
      }
  for (let round = 0; round < rounds; round++)
    for (const way of [...ways.slice(round % ways.length), ...ways.slice(0, round % ways.length)]) {
      way.firstMs.push(await chat(way, 'tiny', 1))
      // The work of a proxy after its answer must not delay the next way.
      await setTimeout(10)
    }
}

/** Reads a whole stream, and checks that every token arrives. @returns the time until the first one. */
function chat(way: Way, model: string, tokens: number): Promise<number> {
  const body = JSON.stringify({
    model,
    messages: [{ role: 'user', content: 'hello' }],
    max_tokens: tokens,
    stream: true,
  })
  const url = `${way.urlOf(model)}/v1/chat/completions`
  const begin = performance.now()
  return new Promise((resolve, reject) => {
    const asked = request(
      url,
      { method: 'POST', headers: { 'content-type': 'application/json', authorization: `Bearer ${KEY}` } },
      (response) => {
        let [text, firstMs] = ['', 0]
        const count = (): number => text.match(/"content": ?"[a-z]"/g)?.length ?? 0
        response.on('error', reject).on('data', (chunk: Buffer) => {
          text += chunk
          if (firstMs === 0 && count() > 0) firstMs = performance.now() - begin
        })
        response.on('end', () =>
          count() === tokens
            ? resolve(firstMs)
            : reject(new BenchFailure(`${url} gave ${count()} of ${tokens} tokens: ${text.slice(-300)}`)),
        )
      },
    )
    // A server may close a connection at the moment when it is used again.
    asked
      .on('error', (error) => (asked.reusedSocket ? resolve(chat(way, model, tokens)) : reject(error)))
      .end(body)
  })
}

/** @returns the addresses of the node that has the servers, and of another one. */
async function startNodes(
  { folder, started }: Bench,
  servers: readonly ServerProcess[],
): Promise<readonly string[]> {
  await buildProgram()
  const env = { POPULI_MODELS: 'on', POPULI_MODELS_SHARE: 'on', POPULI_MODELS_LISTEN: '0' }
  const desk = new PackagedNode(folder, 'desk', {
    ...env,
    POPULI_MODELS_SERVERS: servers.map(({ url }) => url).join(),
    POPULI_MODELS_START: SPLIT_TABLE,
  })
  // A comma is an empty list.
  const laptop = new PackagedNode(folder, 'laptop', { ...env, POPULI_MODELS_SERVERS: ',' })
  await started({
    start: async () => void (await formMesh(desk, [laptop], () => undefined)),
    end: async () => void (await Promise.all([desk.end('SIGTERM'), laptop.end('SIGTERM')])),
  })
  for (let tries = 0; tries < 100; tries++) {
    const views = await Promise.all([desk, laptop].map(({ dataDir }) => controlClient(dataDir).models({})))
    if (views.every(({ models }) => models.length === servers.length + 1))
      return views.flatMap(({ urls }) => urls)
    await setTimeout(100)
  }
  throw new BenchFailure('the nodes have not found the model servers')
}

function liteLlm(folder: string, servers: Readonly<Record<string, ServerProcess>>): ServerProcess {
  const config = join(folder, 'litellm.yaml')
  const list = Object.entries(servers).map(([name, { url }]) => ({
    model_name: name,
    litellm_params: { model: `openai/${name}`, api_base: `${url}/v1`, api_key: 'none' },
  }))
  writeFileSync(config, JSON.stringify({ model_list: list }))
  return new ServerProcess((port) => ({
    readyAt: '/health/liveliness',
    argv: [toolPath('litellm'), '--config', config, '--host', '127.0.0.1', '--port', `${port}`],
    // Without the first variable, it downloads a list of prices.
    env: {
      LITELLM_LOCAL_MODEL_COST_MAP: 'True',
      LITELLM_LOG: 'ERROR',
      LITELLM_MODE: 'PRODUCTION',
      LITELLM_MASTER_KEY: KEY,
    },
  }))
}
