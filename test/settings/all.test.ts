/** All subjects share one process, because loading a whole node takes seconds. `-t SUBJECT` runs one of them. */
import { describe } from 'vitest'

describe('facade', async () => void (await import('./facade.ts')))
describe('gpu', async () => void (await import('./gpu.ts')))
describe('leases', async () => void (await import('./leases.ts')))
describe('machine', async () => void (await import('./machine.ts')))
describe('models', async () => void (await import('./models.ts')))
describe('peers', async () => void (await import('./peers.ts')))
describe('placement', async () => void (await import('./placement.ts')))
describe('telemetry', async () => void (await import('./telemetry.ts')))
