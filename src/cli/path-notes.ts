/** Tells a person when `@photos` in a command will stay as it is, although it looks like a named path. */
import { pathNameIn, pathVariable } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

const MENTION = /(?<=^|[\s"'=,:<>(])@([\w-]+)(?![\w.-])/g

/** @param subject such as `the schedule photos`. */
export async function sayUnreplaced(
  cli: Cli,
  { argv, env, demand }: Pick<RunRequest, 'argv' | 'env' | 'demand'>,
  subject = 'the command',
): Promise<void> {
  const asked = demand?.resources?.paths ?? []
  const left = new Set(
    [...argv, ...Object.values(env)].flatMap((word) => {
      const names = Array.from(word.matchAll(MENTION), ([, name = '']) => name)
      return asked.includes(pathNameIn(word) ?? '') ? names.slice(1) : names
    }),
  )
  if (cli.json || left.size === 0) return
  const known = (await cli.client.nodes()).flatMap(({ paths = [] }) => paths)
  for (const name of left) {
    const stays = `populi: @${name} in ${subject} is not replaced, because`
    if (asked.includes(name))
      await cli.say(
        `${stays} it is inside a longer text; a shell finds the path in "$${pathVariable(name)}"\n`,
      )
    else if (known.includes(name)) await cli.say(`${stays} the option \`--path ${name}\` is missing\n`)
  }
}
