/** The Chromium of this machine, for the benchmark and the tests of the page. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Browser } from 'playwright-core'
import { BenchFailure } from './bench-failure.ts'

/** @param names host names that lead to loopback. No other name leads anywhere. */
export async function startChromium(names: readonly string[] = []): Promise<Browser> {
  const executablePath = (process.env['PATH'] ?? '')
    .split(delimiter)
    .flatMap((folder) => [join(folder, 'chromium'), join(folder, 'chromium-browser')])
    .find((path) => existsSync(path))
  if (executablePath === undefined) throw new BenchFailure('chromium is missing: apt-get install chromium')
  const rules = [...names.map((name) => `MAP ${name} 127.0.0.1`), 'MAP * ~NOTFOUND', 'EXCLUDE 127.0.0.1']
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--no-proxy-server',
    `--host-resolver-rules=${rules.join()}`,
  ]
  return (await import('playwright-core')).chromium.launch({ executablePath, args })
}
