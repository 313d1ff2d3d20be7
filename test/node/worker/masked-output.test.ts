import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { MaskedOutput } from '../../../src/node/worker/masked-output.ts'
import { InMemoryAttemptOutput } from '../../../src/node/worker/output-window.ts'
import { RestartSafeOutput } from '../../../src/node/worker/replayed-output.ts'
import { buildSecretPatterns, SecretMask } from '../../../src/node/worker/secret-mask.ts'
import { createPlaceholderMask, SecretRestorer } from '../../../src/node/worker/secret-placeholders.ts'
import type { Command, Outcome } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const TOKEN = 'hf_0123456789abcdef'
const STARS = '*'.repeat(TOKEN.length)
const EXITED: Outcome = { cause: 'exited', exitCode: 0, quiet: true, outputBytes: 0 }

function masking(
  secrets: Record<string, string> = { HF_TOKEN: TOKEN },
  command: Partial<Command> = { terminal: { columns: 80, rows: 24, streams: ['stdout'] } },
) {
  const time = new VirtualTime()
  const seen = { stdout: '', stderr: '' }
  const window = new InMemoryAttemptOutput(({ stream, chunk }) => {
    seen[stream] += Buffer.from(chunk).toString()
  }, time)
  const output = new MaskedOutput(
    new RestartSafeOutput(window, () => undefined),
    buildSecretPatterns(Object.entries(secrets)),
    time,
    command,
    command.inside === undefined ? [] : buildSecretPatterns(Object.entries(secrets)),
  )
  const print = (text: string, stream: keyof typeof seen = 'stdout') => output.take(stream, Buffer.from(text))
  return { time, seen, output, print }
}

test('however the output is cut into chunks, exactly the bytes of the values are masked', async () => {
  const text = (minLength: number, maxLength: number) =>
    fc.string({ unit: fc.constantFrom('a', 'b'), minLength, maxLength, size: 'max' })
  const secrets = fc.array(text(8, 10), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(secrets, fc.array(text(0, 12), { maxLength: 40, size: 'max' }), (values, chunks) => {
      const whole = chunks.join('') + values.join('')
      const expected = Buffer.from(whole)
      for (const value of values)
        for (let at = 0; at < whole.length; at++)
          if (whole.startsWith(value, at)) expected.fill('*', at, at + value.length)
      const mask = new SecretMask(buildSecretPatterns(values.map((value) => ['A', value])))
      const passed = [...chunks, ...values.join('')].map((chunk) => mask.take(Buffer.from(chunk)))
      expect(Buffer.concat([...passed, mask.release()]).toString()).toBe(expected.toString())
    }),
  )
})

test('a prompt appears at once, and one that ends like the beginning of a value after a short pause', async () => {
  const { time, seen, print } = masking()
  await print('Continue? ')
  expect(seen.stdout).toBe('Continue? ')
  await print('h')
  expect(seen.stdout).toBe('Continue? ')
  await time.run(LIMITS.maskHoldMsMax)
  expect(seen.stdout).toBe('Continue? h')
})

test('a command that prints a value slowly on a terminal shows at most half of it', async () => {
  const { time, seen, print } = masking()
  for (const letter of TOKEN) {
    await print(letter)
    await time.run(10 * LIMITS.maskHoldMsMax)
  }
  expect(seen.stdout).toBe(TOKEN.slice(0, 9) + STARS.slice(9))
})

test('output on the other stream does not split a value', async () => {
  const { seen, print } = masking()
  await print(TOKEN.slice(0, 5))
  await print('warning\n', 'stderr')
  await print(TOKEN.slice(5))
  expect(seen).toEqual({ stdout: STARS, stderr: 'warning\n' })
})

test('the lines of a key are masked on a terminal, and short values are not', async () => {
  const { seen, print } = masking({ KEY: 'first-line\nsecond-line\n', DEBUG: 'true' })
  await print('true first-line\r\nsecond-line\r\n')
  expect(seen.stdout).toBe('true **********\r\n***********\r\n')
})

test('the end passes on what was held, names the masked secret, and counts both', async () => {
  const { seen, print, output } = masking({ HF_TOKEN: TOKEN, OTHER: 'never printed' })
  await print(`${TOKEN} hf_`)
  const { outputBytes } = await output.end(EXITED, '\n')
  expect(seen).toEqual({
    stdout: `${STARS} hf_`,
    stderr: '\npopuli: the output has asterisks in place of the value of HF_TOKEN\n',
  })
  expect(outputBytes).toBe(seen.stdout.length + seen.stderr.length)
})

test('the arguments of processes that were left are masked, also when they were cut off', async () => {
  const left = [`curl -H ${TOKEN} x`, `curl ${TOKEN.slice(0, 12)}`].map((command) => ({ pid: 1, command }))
  const outcome = await masking().output.end({ ...EXITED, left }, '\n')
  expect(outcome.left?.map(({ command }) => command)).toEqual([`curl -H ${STARS} x`, 'curl ************'])
})

test.each([
  [{}, 0],
  [{ input: true }, 3],
] as const)(
  'without a terminal, the command %j shows %d bytes of a slowly printed value',
  async (command, shown) => {
    const { time, seen, print } = masking(undefined, command)
    for (const letter of TOKEN) {
      await print(letter)
      await time.run(10 * LIMITS.maskHoldMsMax)
    }
    expect(seen.stdout).toBe(TOKEN.slice(0, shown) + STARS.slice(shown))
  },
)

test('random bytes with values in them pass a pipe unchanged, with any pauses and cuts, and the log has no value', async () => {
  const values = [TOKEN, 'postgres', 'postgres://me:garden@nas', 'first-line\nsecond-line', '**grün**!']
  const secrets = values.map((value, at) => [`S${at}`, value] as const)
  const part = fc.oneof(
    fc.uint8Array(),
    fc.constantFrom(...values, '***', 'po', 'hf_01').map((text) => Buffer.from(text)),
  )
  const size = fc.integer({ min: 1, max: 30 })
  const cut = (bytes: Buffer, by: number) =>
    Array.from({ length: Math.ceil(bytes.length / by) }, (_, at) => bytes.subarray(at * by, (at + 1) * by))
  await fc.assert(
    fc.property(
      fc.array(part),
      size,
      fc.option(size, { freq: 2 }),
      fc.boolean(),
      async (parts, written, frame, pauses) => {
        const [data, time, restorer] = [
          Buffer.concat(parts),
          new VirtualTime(),
          new SecretRestorer(frame !== null),
        ]
        const sent: Uint8Array[] = []
        const window = new InMemoryAttemptOutput(
          ({ stream, chunk }) => stream === 'stdout' && sent.push(chunk),
          time,
        )
        const output = new MaskedOutput(
          new RestartSafeOutput(window, () => undefined),
          buildSecretPatterns(secrets),
          time,
          { input: true, placeholders: restorer.register(secrets) },
        )
        for (const chunk of cut(data, written)) {
          await output.take('stdout', chunk)
          if (pauses) await time.run(LIMITS.maskHoldMsMax)
        }
        await output.end(EXITED, '\n')
        const log = Buffer.concat(sent)
        const restored = (frame === null ? sent : cut(log, frame)).map((chunk) => restorer.take(chunk))
        expect(Buffer.concat([...restored, restorer.end()])).toEqual(data)
        expect(values.filter((value) => log.includes(value))).toEqual([])
      },
    ),
    { numRuns: 500 },
  )
})

test('a replay from any byte continues the same placeholders, even where values overlap', async () => {
  const secrets = [
    ['A', 'abababab'],
    ['B', 'babababaa'],
  ] as const
  const patterns = buildSecretPatterns(secrets)
  const { replayOverlapBytes } = masking(Object.fromEntries(secrets)).output
  const text = fc.string({ unit: fc.constantFrom('abab', 'abababab', 'a'), maxLength: 30, size: 'max' })
  await fc.assert(
    fc.property(text, fc.nat(80), (data, stored) => {
      const restorer = new SecretRestorer(true)
      const maskFrom = (at: number) =>
        createPlaceholderMask(patterns, restorer.register(secrets)).take(Buffer.from(data.slice(at)), true)
      const from = Math.max(0, stored - replayOverlapBytes)
      const log = Buffer.concat([maskFrom(0).subarray(0, stored), maskFrom(from).subarray(stored - from)])
      expect(Buffer.concat([restorer.take(log), restorer.end()]).toString()).toBe(data)
    }),
    { numRuns: 500 },
  )
})

test.each([
  [TOKEN, TOKEN, 0],
  ['a newer value', STARS, 1],
])('a piped `exec` whose submitter has %s prints %s, and exits with %i', async (known, printed, exitCode) => {
  const restorer = new SecretRestorer(false)
  const placeholders = restorer.register([], [['A', known]])
  const { output, print, seen } = masking({ A: TOKEN }, { inside: '1-1', placeholders })
  await print(TOKEN)
  expect(await output.end(EXITED, '\n')).toMatchObject({ exitCode })
  expect(seen.stdout).not.toContain(TOKEN)
  expect(Buffer.from(restorer.take(Buffer.from(seen.stdout))).toString()).toBe(printed)
})
