/** Installed Python packages rely on the calls of docs/reference/cli.md#the-socket, so a line here never changes. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { z } from 'zod'
import { ALL_CALLS } from '../../src/features/index.ts'

const REQUEST = {
  argv: ['python3'],
  cwd: null,
  env: { A: 'b' },
  on: null,
  timeoutMs: null,
  name: 'python pool',
}
const TASK = ['taskId', 'state', 'node', 'exitCode', 'signal', 'error', 'folder']

const STABLE: readonly (readonly [
  route: string,
  answer: string,
  body?: object | undefined,
  fields?: readonly string[],
])[] = [
  ['POST /v1/tasks', 'value', REQUEST, TASK],
  ['POST /v1/run', 'events', { ...REQUEST, input: true, demand: { adminsOnly: true } }],
  ['POST /v1/tasks/:id/input', 'value'],
  ['GET /v1/tasks/:id', 'value', undefined, TASK],
  ['POST /v1/tasks/:id/cancel', 'value', { interrupt: true }, TASK],
  ['POST /v1/tasks/:id/wait', 'late', undefined, TASK],
  ['POST /v1/tasks/:id/logs', 'events', { follow: false, tail: null }],
  ['GET /v1/tasks/:id/explanation', 'value', undefined, ['now']],
  ['POST /v1/plan', 'value', REQUEST, ['node', 'nodes']],
  ['POST /v1/tasks/:id/files', 'value', { does: 'get' }, TASK],
  [
    'POST /v1/snapshots',
    'value',
    { does: 'compare', request: REQUEST, untilUnixMs: 1.5 },
    ['id', 'warnings'],
  ],
  ['POST /v1/forward', 'events', { to: '81', port: 4000, socket: '/tmp/calls' }],
]

test.for(STABLE)('%s keeps its kind of answer and its fields', ([route, answer, body, fields]) => {
  const call = Object.values(ALL_CALLS).find((one) => one.route === route)
  const { input, output } = call as unknown as { input: z.ZodType; output: z.ZodObject }
  expect(call?.answer).toBe(answer)
  if (body)
    expect(input.parse(body)).toMatchObject(JSON.parse(JSON.stringify(body, (_, one) => one ?? undefined)))
  if (fields) expect(Object.keys(output.shape)).toEqual(expect.arrayContaining([...fields]))
})

test('the reference lists exactly these calls', () => {
  const page = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')
  const listed = [...page.matchAll(/^\| `((?:GET|POST) \S+)`/gm)].map(([, route]) =>
    route?.replace('ID', ':id'),
  )
  expect(listed).toEqual(STABLE.map(([route]) => route))
})
