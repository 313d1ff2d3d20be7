/** Finds the container engine of this machine, and calls its command line. */

import { execFile } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { LIMITS, tryOrUndefined } from '../../base/index.ts'
import { findProgram } from '../find-program.ts'

export const ENGINE_NAMES = ['podman', 'docker'] as const
export type EngineName = (typeof ENGINE_NAMES)[number]

export interface ContainerEngine {
  readonly name: EngineName
  readonly path: string
}

interface Answer {
  readonly isOk: boolean
  readonly stdout: string
  readonly stderr: string
}

/** Runs an engine's CLI or a helper program. Never rejects. */
export type EngineCliRunner = (
  argv: readonly [string, ...string[]],
  timeoutMs: number,
  signal?: AbortSignal,
) => Promise<Answer>

/** Finds podman and Docker on `PATH`, the preferred one first. It contacts no daemon, so it is fast and does not trigger socket activation. */
export function findContainerEngines(
  setting: EngineName | 'auto' | 'off',
  env: NodeJS.ProcessEnv,
): readonly ContainerEngine[] {
  return ENGINE_NAMES.flatMap((name) => {
    const isWanted = setting === name || (setting === 'auto' && (name === 'podman' || mayReachDocker(env)))
    const path = isWanted ? findProgramOnPath(env, name) : undefined
    return path === undefined ? [] : { name, path }
  })
}

export function findProgramOnPath(env: NodeJS.ProcessEnv, name: string): string | undefined {
  return tryOrUndefined(() => findProgram(name, env['PATH'], '/'))
}

/** Whether a Docker daemon seems usable. Many machines have only the client or lack permission, and would accept container tasks only to fail them. */
function mayReachDocker(env: NodeJS.ProcessEnv): boolean {
  if (env['DOCKER_HOST'] || env['DOCKER_CONTEXT']) return true
  return ['/var/run', env['XDG_RUNTIME_DIR'] ?? '/run'].some((folder) => {
    try {
      accessSync(`${folder}/docker.sock`, constants.W_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Creates the function with which the node runs engine commands. The guardian needs its own version, because it reaps its children itself. */
export function createEngineCliRunner(env: NodeJS.ProcessEnv, stopped: AbortSignal): EngineCliRunner {
  return ([program, ...args], timeout, signal) =>
    new Promise((resolve) => {
      const options = {
        env,
        cwd: '/',
        timeout,
        killSignal: 'SIGKILL',
        maxBuffer: LIMITS.engineOutputBytesMax,
      } as const
      const ends = signal === undefined ? stopped : AbortSignal.any([stopped, signal])
      const child = execFile(program, args, options, (error, stdout, stderr) => {
        ends.removeEventListener('abort', kill)
        const why = error?.killed
          ? `it has not answered within ${timeout / 1000} s`
          : stderr || error?.message
        resolve({ isOk: error === null, stdout, stderr: why ?? '' })
      })
      const kill = (): void => void child.kill('SIGKILL')
      child.stdin?.end()
      if (ends.aborted) kill()
      else ends.addEventListener('abort', kill)
    })
}
