/** Warns when a command reads a variable of this shell that it does not get, as in `SEED=7 populi run -- python3 train.py`. */

import { readFileSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { LIMITS, tryOrUndefined } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { formatTruncatedList } from './render/files.ts'

/** How shells, make, Python, Node.js, Ruby, Julia and R read a variable. */
const READ = /(?:\$[{(]?|process\.env\.|(?:environ(?:\[|\.get\()|getenv\(|ENV\[)\s*["'])([A-Za-z_]\w*)/g
/** The name of a variable, or a prefix such as `"APP_"`, that a script may pass to a library for settings. */
const QUOTED = /["']([A-Z][A-Z\d_]+)["']/g
/** An assignment that does not default to the variable itself, as `SEED=${SEED:-0}` does. */
const ASSIGNED = /(?:^|[\s;&(])(?:([A-Za-z_]\w*)=(?!"?\$\{?\1\b)|(?:for|read) (\w+))/g
/** Interpreters and libraries read these, and they change a result. */
const OF_LIBRARIES =
  /(?:SEED|_NUM_THREADS)$|^(?:CUBLAS_WORKSPACE_CONFIG|NVIDIA_TF32_OVERRIDE|JAX_ENABLE_X64|PYTHONOPTIMIZE|PYTHONPATH)$/
/** These change how nearly every program sorts or writes a time. Logins set other values, which the worker usually has too. */
const isOfAllPrograms = (name: string, value = ''): boolean =>
  name === 'TZ'
    ? !/^(:|(Etc\/)?UTC$|$)/.test(value)
    : /^LC_(ALL|COLLATE|NUMERIC)$/.test(name) && /^(C|POSIX)$/.test(value)
/** These describe the machine, the login or the task, so the worker has values of its own. */
const OF_THE_MACHINE =
  /^(?:_|HOME|USER|LOGNAME|SHELL|SHLVL|LANG|PATH|PWD|OLDPWD|TERM|TMPDIR|HOSTNAME|DISPLAY|VIRTUAL_ENV|(?:XDG|SSH|LC|DBUS|CONDA|POPULI)_\w+|\w+_VISIBLE_DEVICES)$/

export async function warnAboutMissingVariables(cli: Cli, request: RunRequest): Promise<void> {
  const { argv, env, secrets = {}, folder } = request
  const scripts = folder === undefined ? [] : readScripts(cli.io.cwd, argv.join(' '))
  const read = [argv.join(' '), ...scripts].flatMap(listReadVariables)
  const quoted = scripts.flatMap((text) => Array.from(text.matchAll(QUOTED), ([, word = '']) => word))
  const isQuoted = (name: string): boolean =>
    quoted.some((word) => (word.endsWith('_') ? name.startsWith(word) : name === word))
  const usesLibraries = scripts.length > 0 || argv.some((word) => word.includes('python'))
  const isGeneral = (name: string): boolean => isOfAllPrograms(name, cli.io.env[name])
  const likely = Object.keys(cli.io.env).filter(
    (name) => (usesLibraries && OF_LIBRARIES.test(name)) || isQuoted(name) || isGeneral(name),
  )
  const missing = [...new Set([...read, ...likely])].filter(
    (name) =>
      Object.hasOwn(cli.io.env, name) &&
      !Object.hasOwn({ ...env, ...secrets }, name) &&
      (isGeneral(name) || !OF_THE_MACHINE.test(name)),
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

/** Reads the files that the command names, and those that they name or import in turn. */
function readScripts(cwd: string, command: string): string[] {
  const texts: string[] = []
  const paths = new Set(listNamedPaths(command, [cwd]))
  let tried = 0
  // A set's iterator also visits what is added meanwhile.
  for (const path of paths) {
    if (++tried > LIMITS.inspectedPathsMax) break
    const text = tryOrUndefined(() => readIfSmall(path)) ?? ''
    if (text === '') continue
    texts.push(text)
    const isPython = path.endsWith('.py')
    if (!isPython && !text.startsWith('#!') && !/(\.sh|\.mk|file)$/.test(path)) continue
    const folders = [dirname(path), cwd]
    for (const one of isPython ? listImportedPaths(text, folders) : listNamedPaths(text, folders))
      paths.add(one)
  }
  return texts
}

function listNamedPaths(commands: string, folders: readonly string[]): string[] {
  const modules = Array.from(commands.matchAll(/ -m ([\w.]+)/g), ([, name = '']) =>
    pathsOfModule(name),
  ).flat()
  const words = commands.split(/[\s;&|"'()]+/).flatMap((word) => {
    if (word === 'make') return 'Makefile'
    return /^[\w./-]*(\.\w+|\/[\w-]+)$/.test(word) ? word : []
  })
  return [...modules, ...words].flatMap((word) => folders.map((folder) => resolve(folder, word)))
}

function listImportedPaths(source: string, folders: readonly string[]): string[] {
  const imports = source.matchAll(/(?:^|;)[ \t]*(?:from \.*([\w.]*) )?import \(?([\w., ]+)/gm)
  const modules = Array.from(imports, ([, from, names = '']) => {
    const imported = names.split(',').map((name) => name.trim().split(' ')[0] ?? '')
    return from ? [from, ...imported.map((name) => `${from}.${name}`)] : imported
  })
  return modules
    .flat()
    .flatMap(pathsOfModule)
    .flatMap((path) => folders.map((folder) => resolve(folder, path)))
}

const pathsOfModule = (name: string): string[] =>
  ['.py', '/__init__.py', '/__main__.py'].map((end) => `./${name.replaceAll('.', '/')}${end}`)

function readIfSmall(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false })
  return found?.isFile() && found.size <= LIMITS.inspectedScriptBytesMax ? readFileSync(path, 'latin1') : ''
}
