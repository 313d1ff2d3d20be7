/** Plays answers that real servers have given (test/testdata/models), and scripted faults. */
import { readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type CodedError, LIMITS, MiB } from '../../../../src/base/index.ts'
import { translateOllamaRequest } from '../../../../src/features/models/core/ollama/index.ts'
import { TranslatedAnswer } from '../../../../src/features/models/http/index.ts'

const recorded = (name: string): string =>
  readFileSync(new URL(`../../../testdata/models/${name}.txt`, import.meta.url), 'utf8')
const linesOf = (text: string): Record<string, unknown>[] =>
  text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)))
const events = (...deltas: readonly object[]): string =>
  deltas.map((delta) => `data: ${JSON.stringify({ choices: [{ delta }] })}\r\n\r\n`).join('')
const ending = (finish_reason: string): string =>
  `data: ${JSON.stringify({ choices: [{ finish_reason }] })}\n\n`

const CHAT = { messages: [{ role: 'user', content: 'a' }] }

function play(request: object, answer: string, { path = '/api/chat', status = 200, step = MiB } = {}) {
  const got = { status: 0, type: '', text: '', aborted: undefined as CodedError | undefined }
  const sink = new TranslatedAnswer({
    translation: translateOllamaRequest(path, request, {
      model: 'tiny',
      name: 'x',
      kind: 'other',
      isLoaded: true,
    }),
    server: 'the server',
    abort: (reason) => {
      got.aborted = reason
    },
    toClient: {
      head: (status, type) => void Object.assign(got, { status, type }),
      data: (chunk) => {
        got.text += chunk
        return undefined
      },
    },
  })
  sink.head(status, /^(data|error):/.test(answer) ? 'text/event-stream' : 'application/json')
  const bytes = Buffer.from(answer)
  for (let at = 0; at < bytes.length; at += step) void sink.data(bytes.subarray(at, at + step))
  const failure = sink.finish()?.message
  return { ...got, failure }
}

/** The names and types of all fields. */
const shapeOf = (text: string): unknown =>
  JSON.parse(JSON.stringify(linesOf(text), (_, value) => (typeof value === 'object' ? value : typeof value)))

it('a stream of llama-server becomes lines with the fields of a real ollama', () => {
  const got = play(CHAT, recorded('llama-server-prefill-stream'))
  expect(got.type).toBe('application/x-ndjson')
  expect(shapeOf(got.text)).toEqual(shapeOf(recorded('ollama-chat-stream')))
  expect(linesOf(got.text)).toMatchObject([
    { model: 'tiny', message: { role: 'assistant', content: 'j' }, done: false },
    { message: { content: 's' } },
    { done: true, done_reason: 'length', eval_count: 2 },
  ])
})

it('streams of llama-cpp-python, which tells no usage, and of the own routes of llama-server are read too', () => {
  const last = { done: true, done_reason: 'length', eval_count: 2, prompt_eval_count: expect.any(Number) }
  expect(linesOf(play(CHAT, recorded('llama-cpp-python-stream')).text)).toMatchObject([{}, {}, last])
  const infill = play({ suffix: 'z' }, recorded('llama-server-completion-stream'), { path: '/api/generate' })
  expect(linesOf(infill.text)).toMatchObject([{ response: 't' }, { response: 'j' }, last])
})

const WEATHER = { message: { tool_calls: [{ function: { name: 'weather', arguments: { city: 'Rome' } } }] } }

it('a tool call arrives whole, from a stream and from a document', () => {
  const last = { done: true, done_reason: 'stop', prompt_eval_count: 189 }
  expect(linesOf(play(CHAT, recorded('llama-server-tool-stream')).text)).toMatchObject([WEATHER, last])
  const whole = play({ ...CHAT, stream: false }, recorded('llama-server-tool'))
  expect(linesOf(whole.text)).toMatchObject([{ ...WEATHER, ...last, eval_duration: 6_684_014_000 }])
})

it('however a stream is cut into chunks, thoughts, text and interleaved calls stay the same', async () => {
  const piece = (index: number, name: string, text: string) => ({
    tool_calls: [{ index, function: { name, arguments: text } }],
  })
  const stream = events(
    { reasoning_content: 'é' },
    { content: '😀' },
    piece(0, 'a', '{"x"'),
    piece(1, 'b', ''),
    piece(0, 'a', ':1}'),
  )
  const calls = [
    { function: { name: 'a', arguments: { x: 1 } } },
    { function: { index: 1, name: 'b', arguments: {} } },
  ]
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 200 }), (step) => {
      const lines = linesOf(play(CHAT, `${stream}: ping\n\n${ending('tool_calls')}`, { step }).text)
      expect(lines.map(({ message }) => message)).toMatchObject([
        { thinking: 'é' },
        { content: '😀' },
        { tool_calls: calls },
        {},
      ])
    }),
  )
})

it('the beginning that the client has written for the assistant is not repeated', () => {
  const request = { messages: [{ role: 'assistant', content: '1' }] }
  const whole = JSON.stringify({ choices: [{ message: { content: '11' }, finish_reason: 'stop' }] })
  for (const answer of [whole, events({ content: '1' }) + ending('stop')])
    expect(linesOf(play(request, answer).text)[0]).toMatchObject({ message: { content: '1' } })
})

const HALF_A_CALL = events({ tool_calls: [{ index: 0, function: { name: 'a', arguments: '{"x' } }] })

it.each([
  // llama-cpp-python ends a stream in this way when another request waits.
  [`${events({ content: 'a' })}data: [DONE]\n\n`, 'its answer broke off'],
  [
    `${events({ content: 'a' })}data: {"error":{"message":"out of memory"}}\n\n${ending('stop')}`,
    'out of memory',
  ],
  ['error: {"message":"context full"}\n\n', 'context full'],
  [HALF_A_CALL + ending('length'), 'cut off by `num_predict`'],
  [HALF_A_CALL + ending('stop'), 'no JSON object'],
  ['<html>', 'not valid JSON'],
  ['{"choices":7}', "not in OpenAI's dialect"],
])('the answer %j is a failure, and is never reported as done', (answer, why) => {
  const { text, failure } = play(CHAT, answer)
  expect(failure).toContain(why)
  expect(text).not.toContain('"done":true')
})

it("an error keeps its status and its words, in ollama's form", () => {
  const got = play(CHAT, '{"error":{"code":400,"message":"request (5054 tokens) exceeds"}}', { status: 400 })
  expect([got.status, linesOf(got.text)]).toEqual([
    400,
    [{ error: 'the server answered 400 to /v1/chat/completions: request (5054 tokens) exceeds' }],
  ])
})

it('an endless event ends the request', () => {
  const { aborted } = play(CHAT, `data: "${'a'.repeat(LIMITS.modelTranslatedBytesMax)}`)
  expect(aborted?.message).toContain('too long to be translated')
})

const vectors = (...all: readonly object[]): string =>
  JSON.stringify({ usage: { prompt_tokens: 4, details: { cached: 0 } }, data: all, object: 'list' })
const EMBED = { path: '/api/embed' }

it('vectors are cut to `dimensions` and normalized, except at the older route', () => {
  const answer = vectors({ index: 0, embedding: [3, 4, 9] }, { index: 1, embedding: [0, 0, 1] })
  for (const step of [1, 7, MiB])
    expect(
      JSON.parse(play({ input: ['a', 'b'], dimensions: 2 }, answer, { ...EMBED, step }).text),
    ).toMatchObject({
      embeddings: [
        [0.6, 0.8],
        [0, 0],
      ],
      prompt_eval_count: 4,
    })
  const older = play({ prompt: 'a' }, vectors({ embedding: [3, 4] }), { path: '/api/embeddings' })
  expect(JSON.parse(older.text)).toEqual({ embedding: [3, 4] })
})

it('a batch of vectors may be larger than the limit for a part', () => {
  const input = Array.from({ length: 10 }, () => 'a')
  const answer = vectors(...input.map(() => ({ embedding: [2], padding: ' '.repeat(MiB) })))
  expect(play({ input }, answer, EMBED)).toMatchObject({ aborted: undefined, failure: undefined })
})

it.each([
  [vectors({ index: 1, embedding: [1] }, { index: 0, embedding: [1] }), 'out of order'],
  [vectors({ index: 0, embedding: [1] }), 'answered 2 texts with 1 vectors'],
  [vectors({ embedding: [null] }, { embedding: [1] }), "not in OpenAI's dialect"],
])('no text gets a wrong vector from %s', (answer, why) =>
  expect(play({ input: ['a', 'b'] }, answer, EMBED).failure).toContain(why),
)
