/** Finds the Python environment that a command would have in the user's shell. */

import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { ENVIRONMENT_TOOLS, type PythonEnvironment, tryOrUndefined } from '../../../base/index.ts'
import { absolutePath, type CliIo } from '../../../cli/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { splitLauncher } from '../core/launchers.ts'
import { listCommandWords, readSmallText } from './command-words.ts'
import { readIndexes } from './indexes.ts'

type Shell = Pick<CliIo, 'cwd' | 'env'>

const LAUNCHER_MS_MAX = 120_000

const isEnvironment = (folder: string): boolean =>
  existsSync(join(folder, 'pyvenv.cfg')) ||
  (existsSync(join(folder, 'conda-meta')) && existsSync(join(folder, 'bin/python')))

const toRealPath = (path: string): string => tryOrUndefined(() => realpathSync(path)) ?? path

/** @param named the value of `--environment`. @throws CodedError `limit.exceeded` */
export async function findEnvironment(
  io: Shell,
  { argv, folder, env, secrets, demand }: RunRequest,
  named: string | undefined,
): Promise<PythonEnvironment | undefined> {
  if (demand?.resources?.image !== undefined || 'PATH' in { ...env, ...secrets }) return undefined
  const cwd = absolutePath(io, '.')
  const shell = { cwd, env: io.env }
  const words = listCommandWords(folder?.setup ? [...argv, folder.setup.run] : argv, cwd)
  const tools = ENVIRONMENT_TOOLS.filter((tool) => words.includes(tool))
  const toInside = (path: string | undefined): string | undefined => {
    const found = folder && path && relative(folder.path, join(toRealPath(dirname(path)), basename(path)))
    return found && !found.startsWith('..') ? found : undefined
  }
  const launcher = splitLauncher(argv)
  const project = findProject(cwd)
  // On the worker, uv would miss the workspace's lock file or a package beside the project.
  const isUvOutside = launcher?.[0] === 'uv' && folder !== undefined && !isSelfContained(project, folder.path)
  const installsItself =
    folder?.setup !== undefined ||
    /^(\S*\/)?(python[\d.]* -m )?(pip[\d.]* (un)?install|(venv|virtualenv) )/.test(argv.join(' ')) ||
    (named === undefined && !isUvOutside && (argv[0] === 'uv' || argv[0] === 'pixi'))
  const asked =
    installsItself || named !== undefined ? undefined : launcher && (await askLauncher(shell, launcher))
  const prefix =
    named === undefined ? (asked ?? findByWords(shell, argv[0] ?? '', words)) : resolve(cwd, named)
  const ofUv = tools.includes('uv') && { python: readUvPython(project) }
  if (installsItself || prefix === undefined) {
    const inside = folder?.setup && prefix && (toInside(prefix) ?? '.venv')
    return tools.length > 0 || inside ? { ...(tools.length > 0 && { tools }), ...ofUv, inside } : undefined
  }
  // Beside a recorded environment, only a launcher in a script needs its program.
  const needed = tools.filter((tool) => !(asked && tool === launcher?.[0]))
  return {
    prefix,
    inside: toInside(prefix),
    ...(named !== undefined && { isNamed: true }),
    ...((asked ?? named) !== undefined && launcher && { launcher }),
    ...(needed.length > 0 && { tools: needed }),
    ...(await readIndexes(shell, prefix, [cwd, project])),
  }
}

function findByWords(shell: Shell, program: string, words: readonly string[]): string | undefined {
  const { cwd, env } = shell
  const findPrefix = (path: string): string | undefined => {
    const prefix = dirname(dirname(resolve(cwd, path)))
    return basename(dirname(path)) === 'bin' && isEnvironment(prefix) ? prefix : undefined
  }
  const inPath = (env['PATH'] ?? '').split(':').map((one) => join(one, program))
  const typed = findPrefix(program.includes('/') ? program : (inPath.find((one) => existsSync(one)) ?? ''))
  // A script's absolute path may as well be meant for the worker.
  const ofScript = words
    .filter((word) => !word.startsWith('/'))
    .map(findPrefix)
    .find(Boolean)
  const ofPoetry = words.includes('poetry')
    ? findPrefix(join(findProject(cwd), '.venv/bin/python'))
    : undefined
  // Many shells activate conda's `base` unasked.
  const isBase = (prefix: string): boolean =>
    env['CONDA_DEFAULT_ENV'] === 'base' && prefix === env['CONDA_PREFIX']
  const active = [env['VIRTUAL_ENV'], env['CONDA_PREFIX']].find(
    (prefix) =>
      prefix &&
      !isBase(prefix) &&
      isEnvironment(prefix) &&
      words.some((word) => /^\w[\w.-]*$/.test(word) && existsSync(join(prefix, 'bin', word))),
  )
  return typed ?? ofScript ?? (active || ofPoetry)
}

/** Only the launcher knows where it keeps its environments. If it fails here, it is left to fail on the worker. */
async function askLauncher(
  { cwd, env }: Shell,
  [program = '', ...rest]: readonly string[],
): Promise<string | undefined> {
  const { spawnSync } = await import('node:child_process')
  const { stdout } = spawnSync(program, [...rest, 'python', '-c', 'import sys; print(sys.prefix)'], {
    cwd,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: LAUNCHER_MS_MAX,
  })
  const prefix = stdout?.trim().split('\n').at(-1)
  return prefix && isEnvironment(prefix) ? prefix : undefined
}

/** The root of the uv workspace, or else the nearest folder with a `pyproject.toml`. */
function findProject(cwd: string): string {
  const above: string[] = []
  for (let folder = cwd; folder !== dirname(folder); folder = dirname(folder))
    if (existsSync(join(folder, 'pyproject.toml'))) above.push(folder)
  const isWorkspace = (folder: string): boolean =>
    readSmallText(join(folder, 'pyproject.toml')).includes('[tool.uv.workspace]')
  return above[0] && existsSync(join(above[0], 'uv.lock'))
    ? above[0]
    : (above.find(isWorkspace) ?? above[0] ?? cwd)
}

function isSelfContained(project: string, folder: string): boolean {
  const sources = readSmallText(join(project, 'pyproject.toml')).matchAll(/[{,]\s*path\s*=\s*["']([^"']+)/g)
  return [project, ...Array.from(sources, ([, path = '']) => resolve(project, path))].every(
    (path) => !relative(folder, path).startsWith('..'),
  )
}

function readUvPython(project: string): PythonEnvironment['python'] {
  const pinned = /^(?:cpython[-@])?(3\.\d+t?)/m.exec(readSmallText(join(project, '.python-version')))?.[1]
  const used = /^version(?:_info)? *= *(3\.\d+)/m.exec(readSmallText(join(project, '.venv/pyvenv.cfg')))?.[1]
  const version = pinned ?? used
  return version === undefined ? undefined : { version, isPinned: pinned !== undefined }
}
