/** Asks the user's own tools about their environments. One that fails here is left to fail on the worker. */

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { tryOrUndefined } from '../../../base/index.ts'
import type { CliIo } from '../../../cli/index.ts'
import { UV_SYNC_PLAN } from '../core/uv-calls.ts'
import { readSmallText } from './command-words.ts'

export type Shell = Pick<CliIo, 'cwd' | 'env'>

const TOOL_MS_MAX = 120_000

function runTool(
  { cwd, env }: Shell,
  [program = '', ...rest]: readonly string[],
): { stdout: string; stderr: string } | undefined {
  const result = spawnSync(program, rest, {
    cwd,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: TOOL_MS_MAX,
  })
  return result.status === 0 ? result : undefined
}

/** @returns the last line of its output. */
export const askTool = (shell: Shell, argv: readonly string[]): string | undefined =>
  runTool(shell, argv)?.stdout.trim().split('\n').at(-1)

/** Whether `uv run` would install everything that the project's environment has here. It changes nothing. */
export function isCoveredByLock(shell: Shell, choices: readonly string[]): boolean {
  const plan = runTool(shell, ['uv', ...UV_SYNC_PLAN, ...choices])?.stderr
  if (plan === undefined) return false
  const changes = Array.from(plan.matchAll(/^ ([+-]) ([\w.-]+)/gm), ([, sign, name]) => ({ sign, name }))
  return changes.every(({ name }) => changes.some((one) => one.sign === '+' && one.name === name))
}

/** The command that `pipenv run NAME` stands for. */
export async function readPipenvScript(
  folders: readonly string[],
  name: string,
): Promise<string | undefined> {
  const text = folders.map((folder) => readSmallText(join(folder, 'Pipfile'))).find(Boolean) ?? ''
  const { parse } = await import('smol-toml')
  const script: unknown = Object(tryOrUndefined(() => parse(text)['scripts']))[name]
  return typeof script === 'string' ? script : undefined
}
