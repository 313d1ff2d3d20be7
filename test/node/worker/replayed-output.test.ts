import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { bootMs, type ExecutionId } from '../../../src/base/index.ts'
import { NO_DEADLINE } from '../../../src/exec/index.ts'
import { computeOutputCredit, type GuardianEvent } from '../../../src/exec/protocol.ts'
import { SurvivingCommand } from '../../../src/exec/surviving-command.ts'
import type { AttemptOutput } from '../../../src/node/worker/attempt-output.ts'
import { MaskedOutput } from '../../../src/node/worker/masked-output.ts'
import { RestartSafeOutput } from '../../../src/node/worker/replayed-output.ts'
import { buildSecretPatterns } from '../../../src/node/worker/secret-mask.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const SECRET = 'hf_abcdefghi'
const executionId = '1-1' as ExecutionId

const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      does: fc.constantFrom('stdout', 'stderr'),
      bytes: fc.integer({ min: 1, max: 20 }),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      does: fc.constantFrom('deliver', 'deliver', 'sync', 'crash', 'warn'),
      bytes: fc.nat(30),
    }),
  },
)

test('wherever the node crashes, each byte is stored once, secrets are masked, and the command gets all its credit', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), async (steps) => {
      const text = Array.from({ length: 200 }, (_, at) => `${at} ${SECRET}\n`).join('')
      const printed = { stdout: 0, stderr: 0 }
      const [log, events] = [[] as [string, string][], [] as GuardianEvent[]]
      let [stored, owed] = [0, 0]
      const disk = {
        get totalBytes() {
          return log.length
        },
        get storedBytes() {
          return stored
        },
        resumeAt: async () => undefined,
        take: async (stream: string, chunk: Uint8Array) => {
          for (const letter of Buffer.from(chunk).toString()) log.push([stream, letter])
        },
      } as unknown as AttemptOutput
      const guardian = new SurvivingCommand({
        executionId,
        pid: 2,
        startTicks: 0,
        deadline: NO_DEADLINE,
        terms: { state: new Uint8Array(), overlapBytes: SECRET.length, graceMs: 0 },
        send: (event) => events.push(event),
        acknowledge: (credit) => {
          owed -= credit
        },
        end: () => undefined,
      })
      const startNode = () => {
        const replayed = new RestartSafeOutput(disk, (progress) => guardian.onProgress(progress))
        return {
          replayed,
          masked: new MaskedOutput(replayed, buildSecretPatterns([['TOKEN', SECRET]]), new VirtualTime()),
        }
      }
      let node = startNode()
      const deliver = async (count: number) => {
        for (const event of events.splice(0, count).filter((one) => one.kind === 'output')) {
          await node.masked.take(event.stream, event.bytes)
          guardian.acknowledge(computeOutputCredit(event.bytes))
        }
      }

      for (const { does, bytes: count } of steps) {
        if (does === 'stdout' || does === 'stderr') {
          const bytes = new TextEncoder().encode(text.slice(printed[does], printed[does] + count))
          printed[does] += count
          owed += computeOutputCredit(bytes)
          guardian.onEvent({ kind: 'output', executionId, stream: does, bytes }, bootMs(0))
        } else if (does === 'deliver') await deliver(count)
        else if (does === 'warn') await node.masked.notify(Buffer.from('!!!'))
        else stored = Math.min(log.length, stored + count)
        if (does !== 'crash') continue
        log.length = stored
        events.length = 0
        guardian.detach()
        if (count % 2 === 0) guardian.poll(bootMs(0))
        node = startNode()
        await node.replayed.resume(guardian.describe().output)
        guardian.resume()
      }
      await deliver(events.length)
      await node.masked.end({ cause: 'exited', quiet: true, outputBytes: 0 }, '')

      const wanted = (stream: 'stdout' | 'stderr') =>
        text.slice(0, printed[stream]).replaceAll(SECRET, '*'.repeat(SECRET.length))
      const got = (stream: string) =>
        log.flatMap(([from, letter]) => (from === stream && letter !== '!' ? letter : [])).join('')
      const notice = `${wanted('stdout')}${wanted('stderr')}`.includes('*')
        ? 'populi: the output has asterisks in place of the value of TOKEN'
        : ''
      expect([got('stdout'), got('stderr'), owed]).toEqual([wanted('stdout'), wanted('stderr') + notice, 0])
    }),
    { numRuns: 500 },
  )
})
