/** Warns when `@photos` in a command looks like a named path but will not be replaced. */
import { notice } from '../base/index.ts'
import { parsePathReference, pathVariableName } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

const MENTION = /(?<=^|[\s"'=,:<>(])@([\w-]+)(?![\w.-])/g

/** @param schedule the name of the schedule in `mesh.toml` that contains the command, if any. */
export async function warnAboutUnreplacedPaths(
  cli: Cli,
  { argv, env, demand }: Pick<RunRequest, 'argv' | 'env' | 'demand'>,
  schedule?: string,
): Promise<void> {
  const asked = demand?.resources?.paths ?? []
  const left = new Set(
    [...argv, ...Object.values(env)].flatMap((word) => {
      const names = Array.from(word.matchAll(MENTION), ([, name = '']) => name)
      return asked.includes(parsePathReference(word) ?? '') ? names.slice(1) : names
    }),
  )
  if (cli.json || left.size === 0) return
  const known = (await cli.client.nodes()).flatMap(({ paths = [] }) => paths)
  for (const name of left) {
    const place = schedule === undefined ? 'the command' : `the schedule ${schedule}`
    const missing = `\`${schedule === undefined ? `--path ${name}` : `path = "${name}"`}\` is missing`
    const quoted = `it is inside quotes or a longer text; a shell finds the path in "$${pathVariableName(name)}"`
    const cause = asked.includes(name) ? quoted : known.includes(name) ? missing : undefined
    await cli.notices.print(notice('task.path_unreplaced', { name, place, cause }))
  }
}
