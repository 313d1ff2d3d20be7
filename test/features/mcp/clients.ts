/** Two clients for `populi mcp`: the official one of Python, and a bare one that decides about each message. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { z } from 'zod'
import { CLI } from '../../../bootstrap/testbeds/demo-node.ts'

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url))
const PYTHON = at('../../../node_modules/.cache/python/bin/python')
export const hasPython = existsSync(PYTHON)

const resultShape = z.object({
  isError: z.boolean().optional(),
  content: z.tuple([z.object({ text: z.string() })]),
})
const answerShape = z.looseObject({
  task: z.string().default(''),
  ended: z.boolean().optional(),
  output: z.looseObject({ text: z.string(), next: z.number(), more: z.boolean() }).optional(),
})
export type Answer = z.output<typeof answerShape>

export abstract class Agent {
  readonly process: ChildProcessWithoutNullStreams
  private readonly lines: AsyncIterator<string>
  private readonly closed: Promise<unknown[]>

  constructor(child: ChildProcessWithoutNullStreams) {
    this.process = child
    this.lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    this.closed = once(child, 'close')
    child.stderr.on('data', (chunk) => process.stderr.write(chunk))
  }

  /** @param tool `null` lists the tools. */
  abstract ask(tool: string | null, args?: object): Promise<unknown>

  async call(tool: string, args: object = {}): Promise<Answer> {
    const { isError = false, content } = resultShape.parse(await this.ask(tool, args))
    expect(isError, content[0].text).toBe(false)
    expect(content[0].text.length).toBeLessThan(40_000)
    return answerShape.parse(JSON.parse(content[0].text))
  }

  /** `run`, and `wait` for as long as a busy machine needs. */
  async finish(args: object): Promise<Answer> {
    const first = await this.call('run', args)
    let last = first
    while (last.ended !== true) last = await this.call('wait', { task: first.task })
    return { ...first, ...last }
  }

  async refusal(tool: string, args: object = {}): Promise<string> {
    const { isError, content } = resultShape.parse(await this.ask(tool, args))
    expect(isError, content[0].text).toBe(true)
    return content[0].text
  }

  /** @returns the exit code. */
  async end(): Promise<unknown> {
    this.process.stdin.end()
    return (await this.closed)[0]
  }

  protected write(message: object): void {
    this.process.stdin.write(`${JSON.stringify(message)}\n`)
  }

  protected async read(): Promise<unknown> {
    return JSON.parse((await this.lines.next()).value)
  }
}

export class PythonAgent extends Agent {
  /** @param mode `legacy` is the protocol before July 2026. */
  constructor(cwd: string, args: readonly string[], mode: 'auto' | 'legacy' = 'auto') {
    const server = [process.execPath, CLI, 'mcp', ...args]
    super(
      spawn(PYTHON, [at('relay.py'), mode, ...server], {
        cwd,
        env: { ...process.env, TOKEN: 'of the user' },
      }),
    )
  }

  ask(tool: string | null, args: object = {}): Promise<unknown> {
    this.write({ tool, arguments: args })
    return this.read()
  }
}

export class BareAgent extends Agent {
  private lastId = 0

  static async of(child: ChildProcessWithoutNullStreams): Promise<BareAgent> {
    const agent = new BareAgent(child)
    const clientInfo = { name: 'bare', version: '1' }
    await agent.result(
      agent.request('initialize', { protocolVersion: '2025-06-18', capabilities: {}, clientInfo }),
    )
    agent.notify('initialized', {})
    return agent
  }

  request(method: string, params: object): number {
    this.write({ jsonrpc: '2.0', id: ++this.lastId, method, params })
    return this.lastId
  }

  notify(name: string, params: object): void {
    this.write({ jsonrpc: '2.0', method: `notifications/${name}`, params })
  }

  ask(tool: string | null, args: object = {}): Promise<unknown> {
    return this.result(
      tool === null
        ? this.request('tools/list', {})
        : this.request('tools/call', { name: tool, arguments: args }),
    )
  }

  /** Fails for any other line on standard output. */
  private async result(id: number): Promise<unknown> {
    return z.object({ id: z.literal(id), result: z.unknown() }).parse(await this.read()).result
  }
}
