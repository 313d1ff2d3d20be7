/**
 * `bench page`: the time from opening a link of `populi dashboard` until the machines are drawn, in a browser with an empty cache. The peer
 * is a page of one static row, which shows what the browser itself needs.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser } from 'playwright-core'
import { controlClient } from '../testbeds/control-client.ts'
import type { Bench, Report } from './bench.ts'
import { startChromium } from './chromium.ts'
import { packagedMesh } from './packaged-cluster.ts'
import { median, rounded } from './stats.ts'

interface Visit {
  readonly ms: number
  readonly bytes: number
}

export async function reportPage(bench: Bench): Promise<Report> {
  const { options, say } = bench
  const first = await packagedMesh(bench)
  await using browser = await startChromium()
  const plain = createServer((_, response) => response.end('<!doctype html><p class="machine">n1')).unref()
  await once(plain.listen(0, '127.0.0.1'), 'listening')
  const ours: Visit[] = []
  const peers: Visit[] = []
  for (let round = 0; round < options.rounds; round += 1) {
    peers.push(await visit(browser, `http://127.0.0.1:${(plain.address() as AddressInfo).port}`))
    ours.push(await visit(browser, (await controlClient(first.dataDir).pageLink({ port: 0 })).link))
  }
  const firstRowsMs = rounded(median(ours.map(({ ms }) => ms)))
  const staticMs = rounded(median(peers.map(({ ms }) => ms)))
  const kib = rounded(median(ours.map(({ bytes }) => bytes)) / 1024, 1)
  say(
    `${options.nodes} nodes: first rows after ${firstRowsMs} ms and ${kib} KiB; a static page takes ${staticMs} ms`,
  )
  return {
    ours: { firstRowsMs, kib },
    peer: { firstRowsMs: staticMs },
    ratio: { firstRows: rounded(firstRowsMs / staticMs) },
  }
}

async function visit(browser: Browser, url: string): Promise<Visit> {
  await using page = await browser.newPage()
  await page.addInitScript(() => {
    // A timer that is set within a frame fires when that frame was drawn.
    const poll = (): unknown =>
      document.querySelector('.machine') === null
        ? requestAnimationFrame(poll)
        : setTimeout(() => performance.mark('rows'))
    requestAnimationFrame(poll)
  })
  // A new window keeps the cores busy for a moment.
  await page.waitForTimeout(1000)
  await page.goto(url, { waitUntil: 'networkidle' })
  await page.locator('.machine').first().waitFor()
  return await page.evaluate(() => ({
    ms: performance.getEntriesByName('rows')[0]?.startTime ?? performance.now(),
    bytes: performance
      .getEntries()
      .reduce((sum, one) => sum + (one instanceof PerformanceResourceTiming ? one.transferSize : 0), 0),
  }))
}
