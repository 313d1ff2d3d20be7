/** Warns when a command reads a variable of this shell that it does not get, as in `SEED=7 populi run -- python3 train.py`. */

import { readdir, readFile, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { LIMITS } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { formatTruncatedList } from './render/files.ts'

/** How shells, make, Python, Node.js, Ruby, Julia and R read a variable. */
const READ = /(?:\$[{(]?|process\.env\.|(?:environ(?:\[|\.get\()|getenv\(|ENV\[)\s*["'])([A-Za-z_]\w*)/g
/** An assignment that does not default to the variable itself, as `SEED=${SEED:-0}` does. */
const ASSIGNED = /(?:^|[\s;&(])(?:([A-Za-z_]\w*)=(?!"?\$\{?\1\b)|(?:for|read) (\w+))/g
/** These describe the machine, the login or the task, so the worker has values of its own. */
const OF_THE_MACHINE =
  /^(?:_|HOME|USER|LOGNAME|SHELL|SHLVL|LANG|PATH|PWD|OLDPWD|TERM|TMPDIR|HOSTNAME|DISPLAY|VIRTUAL_ENV|(?:XDG|SSH|LC|DBUS|CONDA|POPULI)_\w+|\w+_VISIBLE_DEVICES)$/

export async function warnAboutMissingVariables(cli: Cli, request: RunRequest): Promise<void> {
  const { argv, env, secrets = {}, folder } = request
  const scripts = folder === undefined ? [] : await readScripts(cli.io.cwd, argv)
  const missing = [...new Set([argv.join(' '), ...scripts].flatMap(listReadVariables))].filter(
    (name) =>
      Object.hasOwn(cli.io.env, name) &&
      !Object.hasOwn({ ...env, ...secrets }, name) &&
      !OF_THE_MACHINE.test(name),
  )
  if (missing.length > 0)
    await cli.say(
      `populi: warning: the command seems to read ${formatTruncatedList(missing)}, but gets no variables of this shell; \`--env ${missing[0]}=VALUE\` sets one, and \`--env ${missing[0]}\` passes it as a secret\n`,
    )
}

function listReadVariables(text: string): string[] {
  const assigned = new Set(Array.from(text.matchAll(ASSIGNED), ([, name, loop]) => name ?? loop))
  return Array.from(text.matchAll(READ), ([start, name = '']) =>
    start[0] === '$' && assigned.has(name) ? [] : name,
  ).flat()
}

/** Reads the files that the command names, and the modules beside a Python script. */
async function readScripts(cwd: string, argv: readonly string[]): Promise<string[]> {
  const words = argv.flatMap((word) => word.split(/[\s;&|]+/)).slice(0, LIMITS.inspectedScriptsMax)
  const named = words.map((word) => resolve(cwd, word === 'make' ? 'Makefile' : word))
  const script = named.find((path) => path.endsWith('.py'))
  const beside = script === undefined ? [] : await readdir(dirname(script)).catch(() => [])
  const modules = beside.flatMap((name) => (name.endsWith('.py') ? join(dirname(script ?? ''), name) : []))
  const paths = new Set([...named, ...modules.slice(0, LIMITS.inspectedScriptsMax)])
  return Promise.all(Array.from(paths, (path) => readIfSmall(path).catch(() => '')))
}

async function readIfSmall(path: string): Promise<string> {
  const found = await stat(path)
  return found.isFile() && found.size <= LIMITS.inspectedScriptBytesMax ? readFile(path, 'latin1') : ''
}
