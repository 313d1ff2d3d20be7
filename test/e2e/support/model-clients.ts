/** curl and OpenAI's own clients, each with and without a stream. They never repeat a request, so that no failure hides. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { TOOLS, toolPath } from '../../../bootstrap/testbeds/models/real-servers.ts'

const QUESTION = { model: 'tiny', messages: [{ role: 'user', content: 'hello' }], max_tokens: 4 }

const PYTHON = `
import openai
create = openai.OpenAI(max_retries=0).chat.completions.with_raw_response.create
for stream in (False, True):
    raw = create(stream=stream, **${JSON.stringify(QUESTION)})
    parts = [chunk.choices[0].delta for chunk in raw.parse()] if stream else [raw.parse().choices[0].message]
    print(raw.headers.get("x-populi-node"), "".join(part.content or "" for part in parts))
`

const JAVASCRIPT = `
const { OpenAI } = process.getBuiltinModule('module').createRequire(process.cwd() + '/')('openai')
const { completions } = new OpenAI({ maxRetries: 0 }).chat
for (const stream of [false, true]) {
  const { data, response } = await completions.create({ stream, ...${JSON.stringify(QUESTION)} }).withResponse()
  const parts = stream ? await Array.fromAsync(data, (chunk) => chunk.choices[0].delta) : [data.choices[0].message]
  console.log(response.headers.get('x-populi-node'), parts.map((part) => part.content ?? '').join(''))
}
`

/** Six lines such as `desk abcd`: the machine that has answered, and its text. */
export async function askWithEveryClient(url: string): Promise<readonly string[]> {
  const env = { PATH: process.env['PATH'], OPENAI_BASE_URL: `${url}/v1`, OPENAI_API_KEY: 'none' }
  const run = async (program: string, ...args: readonly string[]): Promise<string> =>
    (await promisify(execFile)(program, args, { env, cwd: TOOLS })).stdout
  const curl = async (stream: boolean): Promise<string> => {
    const out = await run(
      'curl',
      '-si',
      `${url}/v1/chat/completions`,
      '-d',
      JSON.stringify({ ...QUESTION, stream }),
    )
    return `${/x-populi-node: (\w+)/.exec(out)?.[1]} ${out.match(/(?<="content":")\w+/g)?.join('') ?? out}\n`
  }
  const outputs = [
    curl(false),
    curl(true),
    run(toolPath('python'), '-c', PYTHON),
    run(process.execPath, '--input-type=module', '-e', JAVASCRIPT),
  ]
  return (await Promise.all(outputs)).join('').trim().split('\n')
}

/** Runs a script in which the clients `openai` and `ollama` use the proxy at `url`. */
export async function pythonSays(url: string, script: string): Promise<string> {
  const env = { OPENAI_BASE_URL: `${url}/v1`, OPENAI_API_KEY: 'none', OLLAMA_HOST: url }
  return (await promisify(execFile)(toolPath('python'), ['-c', script], { env })).stdout.trim()
}

/** A stream that has waited for ten seconds has begun before its machine was known. */
export const answeredBy = (node: string): RegExp =>
  new RegExp(`^(${node} [a-z]{4},(${node}|None|null|undefined) [a-z]{4},?){3}$`)
