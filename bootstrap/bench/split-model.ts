/** A real model with half of its layers on a helper: through two nodes, and over plain TCP as llama.cpp does it alone. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { z } from 'zod'
import { findFreeLoopbackPort } from '../../src/features/models/http/index.ts'
import { readPortExposure } from '../../src/os/index.ts'
import { ServerProcess } from '../testbeds/models/real-servers.ts'
import { rpcServerCommand, splitServerCommand } from '../testbeds/models/split.ts'
import type { Bench } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { median, rounded } from './stats.ts'

const ROUNDS = 9
const TOKENS = 96

/** The value of `POPULI_MODELS_START`. */
export const SPLIT_TABLE = `split=${JSON.stringify({
  command: splitServerCommand('$PORT', '$RPC'),
  helpers: { command: rpcServerCommand('$PORT'), gpus: 0 },
})}`

const answerShape = z.object({ content: z.string(), tokens_predicted: z.literal(TOKENS) })

async function complete(url: string): Promise<{ readonly text: string; readonly rate: number }> {
  const body = { model: 'split', prompt: 'The moon', n_predict: TOKENS, temperature: 0, ignore_eos: true }
  const begin = performance.now()
  const answer = await fetch(`${url}/completion`, { method: 'POST', body: JSON.stringify(body) })
  const { content } = answerShape.parse(await answer.json())
  return { text: content, rate: (1000 * TOKENS) / (performance.now() - begin) }
}

async function startPlain({ started }: Bench): Promise<string> {
  const port = await findFreeLoopbackPort()
  const [program = '', ...args] = rpcServerCommand(`${port}`)
  const helper = spawn(program, args, { stdio: 'ignore' })
  const closed = once(helper, 'close')
  await started({
    start: async () => {
      while (helper.exitCode === null && (await readPortExposure(port)) === 'not') await setTimeout(50)
    },
    end: async () => void (helper.kill() && (await closed)),
  })
  const argv = (own: number): readonly string[] => splitServerCommand(`${own}`, `127.0.0.1:${port}`)
  return (await started(new ServerProcess((own) => ({ argv: argv(own), readyAt: '/health' })))).url
}

/** @param proxyUrl of a node with `SPLIT_TABLE`. */
export async function measureSplit(bench: Bench, proxyUrl: string): Promise<Record<string, number>> {
  const ways = [await startPlain(bench), proxyUrl].map((url) => ({ url, rates: [] as number[] }))
  for (const { url } of ways) await complete(url)
  for (let round = 0; round < ROUNDS; round++) {
    const texts = new Set<string>()
    for (const { url, rates } of round % 2 === 0 ? ways : ways.toReversed()) {
      const { text, rate } = await complete(url)
      texts.add(text)
      rates.push(rate)
    }
    if (texts.size > 1)
      throw new BenchFailure(`the split model wrote different texts: ${[...texts].join(' | ')}`)
  }
  const [plain = 0, ours = 0] = ways.map(({ rates }) => rounded(median(rates), 1))
  const tokensPerSecondShare = rounded(ours / plain, 3)
  bench.say(`split model  ${ours} tokens/s, over plain TCP ${plain}   share ${tokensPerSecondShare}`)
  return { tokensPerSecond: ours, plainTokensPerSecond: plain, tokensPerSecondShare }
}
