/** Does what a starting node does first: it opens the stores, and migrates the data directory if need be. */
import { SystemClock, silentLogger } from '../../../src/base/index.ts'
import { migrationsFeature } from '../../../src/features/migrations/index.ts'
import { loadConfig } from '../../../src/node/config/index.ts'
import { loadIdentity } from '../../../src/node/identity/index.ts'
import { openCurrentStores } from '../../../src/node/open-node.ts'
import type { NodeStores } from '../../../src/store/index.ts'

/** @param nowUnixMs the time stands still, so that two migrations of the same data write the same. */
export async function migrate(dataDir: string, nowUnixMs: number): Promise<NodeStores> {
  const { now } = Date
  Date.now = () => nowUnixMs
  try {
    const features = [migrationsFeature]
    const config = loadConfig({ dataDir, env: {}, flags: {}, features })
    const identity = await loadIdentity(dataDir, nowUnixMs)
    const clock = new SystemClock()
    return (await openCurrentStores({ dataDir, config, clock, logger: silentLogger, identity, features }))
      .stores
  } finally {
    Date.now = now
  }
}

if (import.meta.main) await (await migrate(String(process.argv[2]), Number(process.argv[3]))).close()
