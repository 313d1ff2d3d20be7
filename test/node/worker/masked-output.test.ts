import fc from 'fast-check'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { MaskedOutput } from '../../../src/node/worker/masked-output.ts'
import { InMemoryAttemptOutput } from '../../../src/node/worker/output-window.ts'
import { RestartSafeOutput } from '../../../src/node/worker/replayed-output.ts'
import { buildSecretPatterns, SecretMask } from '../../../src/node/worker/secret-mask.ts'
import type { Outcome } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const TOKEN = 'hf_0123456789abcdef'
const STARS = '*'.repeat(TOKEN.length)
const EXITED: Outcome = { cause: 'exited', exitCode: 0, quiet: true, outputBytes: 0 }

function masking(secrets: Record<string, string> = { HF_TOKEN: TOKEN }) {
  const time = new VirtualTime()
  const seen = { stdout: '', stderr: '' }
  const window = new InMemoryAttemptOutput(({ stream, chunk }) => {
    seen[stream] += Buffer.from(chunk).toString()
  }, time)
  const output = new MaskedOutput(
    new RestartSafeOutput(window, () => undefined),
    buildSecretPatterns(Object.entries(secrets)),
    time,
  )
  const print = (text: string, stream: keyof typeof seen = 'stdout') => output.take(stream, Buffer.from(text))
  return { time, seen, output, print }
}

test('however the output is cut into chunks, exactly the bytes of the values are masked', () => {
  const text = (minLength: number, maxLength: number) =>
    fc.string({ unit: fc.constantFrom('a', 'b'), minLength, maxLength, size: 'max' })
  const secrets = fc.array(text(8, 10), { minLength: 1, maxLength: 3 })
  fc.assert(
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

test('a command that prints a value slowly shows at most half of it', async () => {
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
