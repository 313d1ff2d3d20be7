/** `bench companion`: breaks the links of ten browsers, and measures the time from each repair until the page is live again. */

import { setTimeout } from 'node:timers/promises'
import type { Browser } from 'playwright-core'
import type { SignInLinkView } from '../../src/features/dashboard/spec.ts'
import { controlClient } from '../testbeds/control-client.ts'
import type { Bench, Report } from './bench.ts'
import { BreakableLink } from './breakable-link.ts'
import { startChromium } from './chromium.ts'
import { packagedMesh } from './packaged-cluster.ts'
import { percentile, rounded } from './stats.ts'

const BROWSERS = 10
const WANTED_MS = 10_000
/** Repairs are spread over this time, so that they meet every moment of the page's attempts. */
const SPREAD_MS = 7000

export async function reportCompanion(bench: Bench): Promise<Report> {
  const client = controlClient((await packagedMesh(bench)).dataDir)
  await client.pageLink({ port: 0 })
  await using browser = await startChromium()
  const each = Array.from({ length: BROWSERS }, async () =>
    returnsOf(browser, await client.pageLink({}), bench.options.rounds),
  )
  const all = (await Promise.all(each)).flat()
  const ours = {
    breaks: all.length,
    backWithin10s: all.filter((ms) => ms <= WANTED_MS).length,
    p50Ms: rounded(percentile(all, 0.5)),
    maxMs: rounded(percentile(all, 1)),
  }
  bench.say(
    `${ours.backWithin10s} of ${ours.breaks} were back within 10 s: p50 ${ours.p50Ms} ms, at most ${ours.maxMs} ms`,
  )
  return { ours, peer: null, ratio: null }
}

async function returnsOf(browser: Browser, made: SignInLinkView, rounds: number): Promise<readonly number[]> {
  const link = new BreakableLink(made.port)
  const page = await browser.newPage()
  await page.goto(await link.open(made.link))
  const live = page.getByText('live', { exact: true })
  await live.waitFor()
  const took: number[] = []
  for (let round = 0; round < rounds; round += 1) {
    link.set(round % 2 === 0 ? 'silent' : 'reset')
    await live.waitFor({ state: 'detached' })
    await setTimeout(Math.random() * SPREAD_MS)
    link.set('whole')
    const from = performance.now()
    await live.waitFor()
    took.push(performance.now() - from)
  }
  link.close()
  return took
}
