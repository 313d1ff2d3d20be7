import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** The release could not be built. The message is for the person who started it. */
export class ReleaseFailure extends Error {
  override readonly name = 'ReleaseFailure'
}

/** Runs a program of this machine. @returns what it printed. */
export async function tool(
  program: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: NodeJS.ProcessEnv } = {},
): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { maxBuffer: 2 ** 26, ...options })).stdout
  } catch (cause) {
    const { code, stderr = '' } = cause as { code?: unknown; stderr?: string }
    if (code === 'ENOENT')
      throw new ReleaseFailure(`a release needs the program ${program}: install it with your package manager`)
    throw new ReleaseFailure(`${program} ${args.join(' ')} failed: ${stderr}`, { cause })
  }
}

export const isInstalled = (program: string): Promise<boolean> =>
  tool(program, ['--version']).then(
    () => true,
    () => false,
  )
