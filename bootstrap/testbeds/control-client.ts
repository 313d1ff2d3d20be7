/** A client for the calls of the core and of all features, for drills, benchmarks and tests. */
import { ALL_CALLS } from '../../src/features/index.ts'
import { type Client, createControlClient } from '../../src/node/control/index.ts'

export type ControlClient = Client<typeof ALL_CALLS>

/** Tests also ask the nodes of releases. */
const CALLS = Object.fromEntries(
  Object.entries(ALL_CALLS).map(([name, call]) => [name, { ...call, isForAnyVersion: true }]),
) as unknown as typeof ALL_CALLS

export const controlClient = (dataDir: string, silenceMsMax?: number): ControlClient =>
  createControlClient(dataDir, CALLS, silenceMsMax)
