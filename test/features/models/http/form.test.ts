import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CodedError, LIMITS, MiB } from '../../../../src/base/index.ts'
import { buildFormContentType, parseFormBoundary } from '../../../../src/features/models/http/form.ts'
import {
  joinBodyPieces,
  ModelProxy,
  type ModelService,
  parseModelRequest,
  replaceModelInBody,
} from '../../../../src/features/models/http/index.ts'

const TRANSCRIBE = '/v1/audio/transcriptions'
let answer: ModelService['answer'] = async ({ model }, reply) => reply.json(200, model)
const proxy = new ModelProxy({ answer: (...asked) => answer(...asked), list: async () => [] })
beforeAll(() => proxy.follow(['127.0.0.1:0'], { origins: [], token: undefined }))
afterAll(() => proxy.listeners.close())

const post = (path: string, init: RequestInit) =>
  fetch(`${proxy.listeners.urls[0]}${path}`, { method: 'POST', ...init })

const part = (name: string, value: string): string =>
  `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`

it('wherever a form has its model, or if it has none, the server gets its own name and the same files', async () => {
  const decoy = Buffer.from(part('model', 'decoy'))
  await fc.assert(
    fc.property(fc.array(fc.uint8Array(), { minLength: 1 }), fc.nat(), async (files, place) => {
      const contents = files.map((bytes) => Buffer.concat([decoy, bytes]))
      const form = new FormData()
      const modelAt = place % (files.length + 2)
      for (const [at, content] of [...contents, undefined].entries()) {
        if (at === modelAt) form.append('model', 'écoute@desk')
        if (content) form.append('file', new Blob([content]), 'a; name="model"')
      }
      const sent = new Response(form)
      const boundary = parseFormBoundary(sent.headers.get('content-type') ?? '') ?? ''
      const question = await parseModelRequest('/inference', Buffer.from(await sent.arrayBuffer()), boundary)
      expect(question.model).toBe(modelAt > files.length ? undefined : 'écoute@desk')
      const headers = { 'content-type': buildFormContentType(boundary) }
      const got = await new Response(
        new Uint8Array(joinBodyPieces(replaceModelInBody(question, 'whisper'))),
        {
          headers,
        },
      ).formData()
      expect(got.getAll('model')).toEqual(['whisper'])
      const gotFiles = await Promise.all(got.getAll('file').map((file) => (file as Blob).arrayBuffer()))
      expect(gotFiles.map((file) => Buffer.from(file).toString('hex'))).toEqual(
        contents.map((file) => file.toString('hex')),
      )
    }),
    { numRuns: 30 },
  )
})

it('a delimiter is found where one slice of the search ends', async () => {
  for (let short = 44; short < 60; short++) {
    const body = `${part('file', 'x'.repeat(4 * MiB - short))}${part('model', 'a')}--b--`
    expect((await parseModelRequest(TRANSCRIBE, Buffer.from(body), 'b')).model).toBe('a')
  }
})

it.each([
  [
    'as .NET writes it',
    'boundary="b"',
    '--b\r\nContent-Type: text/plain\r\ncontent-disposition: form-data; name=model\r\n\r\na\r\n--b--',
    200,
    '"a"',
  ],
  ['without a boundary', 'charset=utf-8', `${part('model', 'a')}--b--`, 400, 'with a boundary'],
  ['that is cut off', 'boundary=b', part('model', 'a'), 400, 'not a complete form'],
  ['without a model', 'boundary=b', `${part('models', 'a')}--b--`, 400, 'invalid model'],
  [
    'with too many fields',
    'boundary=b',
    `${part('x', '').repeat(LIMITS.modelFormPartsMax + 1)}--b--`,
    413,
    'number of fields',
  ],
])('a form %s', async (_, parameter, body, status, says) => {
  const got = await post(TRANSCRIBE, {
    body,
    headers: { 'content-type': `multipart/form-data; ${parameter}` },
  })
  expect([got.status, await got.text()]).toEqual([status, expect.stringContaining(says)])
})

it('a form above the limit is refused at its first bytes, with a way to shrink it', async () => {
  const headers = {
    'content-type': buildFormContentType('b'),
    'content-length': LIMITS.modelFormBytesMax + MiB,
  }
  const asked = request(`${proxy.listeners.urls[0]}${TRANSCRIBE}`, { method: 'POST', headers })
  asked.write('--b')
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  expect([response.statusCode, await text(response)]).toEqual([413, expect.stringMatching(/538 MB.*ffmpeg/)])
  asked.destroy()
})

it('speech reaches the client while it is generated, without comments, and does not end cleanly if it breaks', async () => {
  const broken = Promise.withResolvers<void>()
  answer = ({ wantsEvents }, reply) => {
    if (wantsEvents) reply.keepWaiting()
    const sink = reply.from('desk')
    sink.head(200, 'audio/mpeg')
    void sink.data(Buffer.of(255, 251, 0))
    return broken.promise
  }
  const got = await post('/audio/speech', { body: '{"model":"a","input":"hi","stream":true}' })
  const audio = got.body?.getReader()
  expect((await audio?.read())?.value).toEqual(Uint8Array.of(255, 251, 0))
  broken.reject(new CodedError('models.machine_lost', { node: 'desk' }))
  await expect(audio?.read()).rejects.toThrow()
})
