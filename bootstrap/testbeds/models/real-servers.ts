/** The real model servers that `install.sh` installs, as processes on free ports of loopback, with the tiny model. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { assert } from '../../../src/base/index.ts'
import { findFreeLoopbackPort } from '../../../src/features/models/http/index.ts'
import { tinyModel } from './tiny-model.ts'

export const TOOLS = fileURLToPath(new URL('../../../node_modules/.cache/models', import.meta.url))

type Tool = 'llama-server' | 'ollama' | 'ollama-new' | 'python' | 'litellm' | 'whisper-server'
export const toolPath = (tool: Tool): string => join(TOOLS, tool, 'bin', tool)
export const isInstalled = (tool: Tool): boolean => existsSync(toolPath(tool))

/** Writes `models/tiny.gguf` into the folder, and returns its path. */
export function modelIn(folder: string, seed?: number): string {
  const path = join(folder, 'models', 'tiny.gguf')
  mkdirSync(dirname(path), { recursive: true })
  if (!existsSync(path)) writeFileSync(path, tinyModel(seed))
  return path
}

const STOP_MS = 15_000

interface Launch {
  readonly argv: readonly string[]
  readonly readyAt?: string
  readonly env?: Readonly<Record<string, string>>
}

export class ServerProcess {
  port = 0
  private readonly launch: (port: number) => Launch
  private child: ChildProcess | undefined

  constructor(launch: (port: number) => Launch) {
    this.launch = launch
  }

  get pid(): number {
    return this.child?.pid ?? 0
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  /** Resolves when the server is ready. */
  async start(): Promise<void> {
    this.port = await findFreeLoopbackPort()
    const {
      argv: [program = '', ...args],
      env,
      readyAt = '/v1/models',
    } = this.launch(this.port)
    const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: 'ignore' })
    this.child = child
    while (!(await fetch(`${this.url}${readyAt}`).catch(() => undefined))?.ok) {
      assert(child.exitCode === null && child.signalCode === null, `${program} runs until it is ready`)
      await setTimeout(50)
    }
  }

  async end(): Promise<void> {
    const { child } = this
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return
    // After TERM a server ends the processes of its models too.
    child.kill('SIGTERM')
    void setTimeout(STOP_MS, undefined, { ref: false }).then(() => child.kill('SIGKILL'))
    await once(child, 'exit')
  }
}

/** The command line of a llama-server with one thread. */
export const llamaCommand = (...args: readonly string[]): readonly string[] => [
  toolPath('llama-server'),
  '--offline',
  '--threads',
  '1',
  ...args,
]

export const llamaServer = (folder: string, ...args: readonly string[]): ServerProcess =>
  new ServerProcess((port) => ({
    argv: llamaCommand(...args, '--port', `${port}`),
    env: { HOME: folder, LLAMA_CACHE: join(folder, 'cache') },
  }))

const PYTHON_OF_LLAMA = join(TOOLS, 'llama-cpp-python/bin/python')
export const hasLlamaCppPython = existsSync(PYTHON_OF_LLAMA)

/** `python -m llama_cpp.server`, with the tiny model under this name. */
export const llamaCppPython = (folder: string, name: string): ServerProcess =>
  new ServerProcess((port) => ({
    argv: [
      ...[PYTHON_OF_LLAMA, '-m', 'llama_cpp.server', '--model', modelIn(folder), '--model_alias', name],
      ...['--n_ctx', '32768', '--n_threads', '1', '--host', '127.0.0.1', '--port', `${port}`],
    ],
  }))

const ollamaEnv = (folder: string, url: string) => ({ HOME: folder, OLLAMA_HOST: url, OLLAMA_NO_CLOUD: '1' })

/** Runs ollama's own command line against `url`. */
export async function ollamaSays(folder: string, url: string, ...args: readonly string[]): Promise<string> {
  const run = promisify(execFile)(toolPath('ollama'), args, { cwd: folder, env: ollamaEnv(folder, url) })
  run.child.stdin?.end()
  return (await run).stdout
}

/** Starts ollama with the model `tiny`. */
export async function startOllama(folder: string, tool: Tool = 'ollama'): Promise<ServerProcess> {
  const server = new ServerProcess((port) => ({
    argv: [toolPath(tool), 'serve'],
    env: ollamaEnv(folder, `127.0.0.1:${port}`),
  }))
  writeFileSync(
    join(folder, 'Modelfile'),
    `FROM ${modelIn(folder)}\nPARAMETER num_predict 8\nPARAMETER num_thread 1\n`,
  )
  await server.start()
  await ollamaSays(folder, server.url, 'create', 'tiny')
  return server
}
