/** Asks the model proxy of a real node. */
import { controlClient } from '../../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'

/** The node asks these servers and no usual port. A comma alone is an empty list. */
export const modelsEnv = (...servers: readonly string[]) => ({
  // A busy machine must not look like one that sleeps.
  POPULI_TIMING_PRESET: 'wan',
  POPULI_MODELS: 'on',
  POPULI_MODELS_LISTEN: '0',
  POPULI_MODELS_SERVERS: `${servers.join()},`,
})

export const modelsOf = ({ dataDir }: DemoNode) => controlClient(dataDir).models({})

export const addressOf = async (node: DemoNode): Promise<string> =>
  ((await modelsOf(node)).urls[0] ?? '').replace('127.0.0.1', 'localhost')

/** The machines that have the model, each with the reasons against it or else its state. */
export async function placesOf(node: DemoNode, model: string): Promise<Record<string, string>> {
  const found = (await modelsOf(node)).models.filter(({ name }) => name.replace(':latest', '') === model)
  return Object.fromEntries(found.map((one) => [one.node, one.reasons.join() || one.state]))
}

export const chat = (
  url: string,
  model: string,
  more: object = {},
  signal: AbortSignal | null = null,
): Promise<Response> =>
  fetch(`${url}/v1/chat/completions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      model,
      messages: [{ role: 'user', content: 'my private question' }],
      max_tokens: 4,
      ...more,
    }),
    signal,
  })

/** The machine that has answered, or the error. */
export async function answerer(asked: Promise<Response>): Promise<string | null> {
  const response = await asked
  const text = await response.text()
  return response.ok ? response.headers.get('x-populi-node') : `${response.status} ${text}`
}
