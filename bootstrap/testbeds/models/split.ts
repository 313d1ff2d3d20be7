/** The commands for a real model that is split by llama.cpp's RPC back end. `install-real.sh` installs their files. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { TOOLS } from './real-servers.ts'

const MODEL = join(TOOLS, 'smollm2.gguf')
const BIN = join(TOOLS, 'rpc', 'bin')

export const canSplit = existsSync(MODEL) && existsSync(join(BIN, 'llama-server'))

export const rpcServerCommand = (port: string): readonly string[] => [
  join(BIN, 'ggml-rpc-server'),
  ...['--threads', '1', '--port', port],
]

/** With `rpc`, half of the layers run there. */
export const splitServerCommand = (port: string, rpc?: string): readonly string[] => [
  join(BIN, 'llama-server'),
  ...[
    '--offline',
    '--threads',
    '1',
    '--ctx-size',
    '4096',
    '--parallel',
    '1',
    '--model',
    MODEL,
    '--port',
    port,
  ],
  ...(rpc === undefined ? [] : ['--rpc', rpc, '--n-gpu-layers', '16']),
]
