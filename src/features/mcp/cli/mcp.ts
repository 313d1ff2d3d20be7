import { realpathSync, statSync } from 'node:fs'
import type { Command } from 'commander'
import { invalidInput, LIMITS } from '../../../base/index.ts'
import {
  absolutePath,
  addCommand,
  addDataDirOptions,
  type Cli,
  type DataDirOptions,
  integerOptionParser,
} from '../../../cli/index.ts'

interface McpOptions {
  readonly folder?: string
  readonly readOnly?: boolean
  readonly on?: readonly string[]
  readonly maxGpus?: number
}

export function addMcp(cli: Cli, program: Command): void {
  const command: Command = addCommand<McpOptions & DataDirOptions>(cli, program, 'mcp', {
    group: 'automation',
    summary: 'let a coding agent run tasks, as a Model Context Protocol server',
    description:
      'The client of the agent starts this command, and talks to it on standard input and output. The agent can see machines and tasks, run commands, and cancel the tasks of agents. It gets no secrets, and uploads only from one folder. Its commands run with the account of the worker, like yours.',
    examples: ['populi mcp --on attic --max-gpus 1', 'populi mcp --read-only'],
    // Each tool call resolves the mesh again, because `populi dev` may be started after the agent.
    hasOwnMesh: true,
    run: async ({ folder = '.', readOnly = false, on, maxGpus, dataDir, profile }) => {
      const root = realFolder(absolutePath(cli.io, folder))
      const typed = { dataDir, profile, ...command.opts<DataDirOptions>() }
      const mesh = { profile: typed.profile, dataDir: typed.dataDir && absolutePath(cli.io, typed.dataDir) }
      if (cli.io.isStdinTerminal)
        await cli.tell('waiting for an MCP client on standard input; Ctrl-D ends the server')
      const { serveMcpOverStdio } = await import('./server.ts')
      await serveMcpOverStdio(cli, mesh, { root, readOnly, on, maxGpus })
    },
  })
  addDataDirOptions(command)
    .option('--folder <folder>', 'the only folder from which the agent may upload (default: the current one)')
    .option('--read-only', 'offer only the tools that change nothing')
    .option(
      '--on <node>',
      'run commands only on this node; can be repeated, and the first is the default',
      nodesOption,
    )
    .option(
      '--max-gpus <n>',
      'number of GPUs that all unfinished tasks of agents may ask for together',
      integerOptionParser('--max-gpus', LIMITS.gpuDevicesMax),
    )
}

function nodesOption(text: string, before: readonly string[] = []): readonly string[] {
  const names = text.split(',').map((name) => name.trim())
  if (names.includes('')) throw invalidInput('--on', text, 'a name from `populi nodes`')
  return [...before, ...names]
}

function realFolder(path: string): string {
  try {
    if (statSync(path).isDirectory()) return realpathSync(path)
  } catch {
    // Falls through to the error below, which says what is expected.
  }
  throw invalidInput('--folder', path, 'a folder that exists')
}
