/** Finds the Python environment that a command would have in the user's shell. */

import { existsSync, realpathSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import {
  CodedError,
  ENVIRONMENT_TOOLS,
  isPlaceholderCommand,
  LIMITS,
  type Notice,
  notice,
  type PythonEnvironment,
  tryOrUndefined,
} from '../../../base/index.ts'
import { absolutePath } from '../../../cli/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { splitLauncher } from '../core/launchers.ts'
import { askTool, isCoveredByLock, readPipenvScript, type Shell } from './ask-tools.ts'
import {
  type CommandWords,
  listCommandWords,
  listMeanings,
  listSetupWords,
  locateUvCalls,
  readSmallText,
  splitWords,
} from './command-words.ts'
import { askInterpreter, findInterpreter, hasOwnPackages, hasUserPackages } from './find-interpreter.ts'
import { type IndexSearch, readIndexes, readUvIndexes } from './indexes.ts'

/** These start no other program, so they need not wait for a build. */
const WITHOUT_PYTHON =
  /^(cat|cp|date|df|diff|du|echo|false|free|grep|head|hostname|id|ls|lscpu|mkdir|mv|nproc|nvidia-smi|ps|pwd|rm|rocm-smi|sha256sum|sleep|stat|tail|tar|touch|true|uname|unzip|uptime|wc|whoami)$/
/** A setup with such a word makes an environment of its own. A plain `pip` installs into that of the command, as at home. */
const INSTALLER =
  /(^|\/)(uv|poetry|pipenv|pdm|hatch|pixi|conda|mamba|micromamba|\.?venv(\/bin\/.*)?|pyvenv\.cfg|virtualenv)$/
const PRINT_PREFIX = ['python', '-c', 'import sys; print(sys.prefix)']

export const findInstaller = (words: readonly string[]): string | undefined =>
  words.find((word) => INSTALLER.test(word))

const isEnvironment = (folder: string | undefined): folder is string =>
  folder !== undefined &&
  folder !== '' &&
  (existsSync(join(folder, 'pyvenv.cfg')) ||
    (existsSync(join(folder, 'conda-meta')) && existsSync(join(folder, 'bin/python'))))

const toRealPath = (path: string): string => tryOrUndefined(() => realpathSync(path)) ?? path

const listAncestors = (folder: string): string[] =>
  folder === dirname(folder) ? [] : [folder, ...listAncestors(dirname(folder))]

/** @param named the value of `--environment`. @throws CodedError `environment.setup_installs`, `limit.exceeded` */
export async function findEnvironment(
  io: Shell,
  { argv, folder, env, secrets, demand }: RunRequest,
  named: string | undefined,
  warn: IndexSearch['warn'] = () => undefined,
): Promise<PythonEnvironment | undefined> {
  const given = { ...env, ...secrets }
  if (demand?.resources?.image !== undefined || 'PATH' in given) return undefined
  const cwd = absolutePath(io, '.')
  const shell = { cwd, env: io.env }
  const command = listCommandWords(argv, cwd)
  const ofSetup = listSetupWords(folder)
  const words = [...command.words, ...ofSetup]
  const installer = findInstaller(ofSetup)
  if (installer !== undefined && named !== undefined)
    throw new CodedError('environment.setup_installs', { word: basename(installer), path: named })
  const tools = ENVIRONMENT_TOOLS.filter((tool) => words.includes(tool))
  const toInside = (path: string | undefined): string | undefined => {
    const found = folder && path && relative(folder.path, join(toRealPath(dirname(path)), basename(path)))
    return found && !found.startsWith('..') ? found : undefined
  }
  if (tools.includes('pixi')) warn(checkPixiPlatforms(cwd))
  const launcher = splitLauncher(argv)
  const project = findProject(cwd)
  // On the worker, uv would miss the workspace's lock file or a package beside the project.
  const isUvOutside = launcher?.[0] === 'uv' && folder !== undefined && !isSelfContained(project, folder.path)
  const isLeftToTool = named === undefined && !isUvOutside && (argv[0] === 'uv' || argv[0] === 'pixi')
  const installsItself =
    installer !== undefined ||
    /^(\S*\/)?(python[\d.]* -m )?(pip[\d.]* (un)?install|(venv|virtualenv) )/.test(argv.join(' '))
  const isOpen = !installsItself && named === undefined
  const asked =
    isOpen && !isLeftToTool && launcher
      ? [askTool(shell, [...launcher, ...PRINT_PREFIX])].find(isEnvironment)
      : undefined
  const usesUvRun = isOpen && asked === undefined && words.includes('uv') && words.includes('run')
  const { start = cwd, choices = [] } = (usesUvRun && locateUvCalls(argv, cwd).at(-1)) || {}
  const uvShell = { ...shell, cwd: start }
  const ofUv = usesUvRun ? findUvEnvironment(uvShell, findProject(start)) : undefined
  const chosen =
    named !== undefined
      ? resolve(cwd, named)
      : (asked ??
        (isLeftToTool && !installsItself ? undefined : findByWords(shell, argv, { ...command, words })) ??
        (ofUv && (words.includes('--no-sync') || !isCoveredByLock(uvShell, choices)) ? ofUv : undefined))
  const mayRunPython = isOpen && tools.length === 0 && !launcher && !WITHOUT_PYTHON.test(argv[0] ?? '')
  const { prefix, root, ...ofPython } = describePython(shell, chosen, mayRunPython ? command.words : [])
  const python = tools.includes('uv') && { python: readUvPython(project) }
  const search = { env: { ...io.env, ...env }, given: Object.keys(given), warn }
  const uvIndexes = tools.includes('uv') && readUvIndexes(search, [cwd, project])
  if (installsItself || prefix === undefined) {
    const inside = installer && prefix && (toInside(prefix) ?? '.venv')
    return tools.length > 0 || inside
      ? { ...(tools.length > 0 && { tools }), ...python, ...uvIndexes, inside }
      : undefined
  }
  // Beside a recorded environment, only a launcher in a script needs its program.
  const needed = tools.filter((tool) => !(asked && tool === launcher?.[0]))
  const inside = ofPython.isInterpreter ? undefined : toInside(prefix)
  // Only such an environment has its place in the copy too.
  const isInCopy = inside !== undefined && !inside.includes('/') && existsSync(join(prefix, 'pyvenv.cfg'))
  const isDropped = (asked ?? named) !== undefined && launcher !== undefined
  const unsentVariables = listCondaVariables(prefix).filter((name) => !(name in given))
  const otherActivations = named === undefined ? listOtherActivations(shell, prefix, argv, command) : []
  return {
    prefix,
    ...ofPython,
    inside,
    ...(named !== undefined && { isNamed: true }),
    ...(prefix === ofUv && { isOfUv: true }),
    ...(isDropped && { launcher }),
    ...(isDropped &&
      launcher[0] === 'pipenv' && {
        script: await readPipenvScript(listAncestors(cwd), argv[launcher.length] ?? ''),
      }),
    ...(needed.length > 0 && { tools: needed }),
    ...(unsentVariables.length > 0 && { unsentVariables }),
    ...(otherActivations.length > 0 && { otherActivations }),
    ...(!isInCopy && findHomePaths(shell, prefix, argv, { ...command, words })),
    ...(needed.includes('uv') && uvIndexes),
    ...readIndexes(search, root ?? prefix, [cwd, project]),
  }
}

/**
 * @param chosen an environment, or a Python program that the user has named. Without it, `words` may name one.
 * @returns no `prefix` for a Python that has only what came with it. `root` is the folder of a program's installation.
 */
function describePython(
  shell: Shell,
  chosen: string | undefined,
  words: readonly string[],
): Pick<PythonEnvironment, 'prefix' | 'isInterpreter' | 'sites'> & { root?: string } {
  if (chosen !== undefined && !tryOrUndefined(() => statSync(chosen).isFile())) {
    // Unlike a virtual environment, one of conda has the packages of `pip install --user` too.
    const hasMore = !existsSync(join(chosen, 'pyvenv.cfg')) && hasUserPackages(shell)
    const { sites } = (hasMore && askInterpreter(shell, join(chosen, 'bin/python'))) || {}
    return { prefix: chosen, ...(sites && { sites }) }
  }
  if (chosen !== undefined && !/^python/.test(basename(chosen))) return { prefix: chosen }
  const found = chosen === undefined ? findInterpreter(shell, words) : askInterpreter(shell, chosen)
  if (found === undefined) return {}
  const { program, prefix, sites } = found
  if (existsSync(join(prefix, 'pyvenv.cfg'))) return { prefix }
  if (!hasOwnPackages(found)) return {}
  return isEnvironment(prefix)
    ? { prefix, sites }
    : { prefix: program, isInterpreter: true, sites, root: prefix }
}

function findByWords(
  shell: Shell,
  argv: readonly string[],
  { words, folders }: CommandWords,
): string | undefined {
  const { cwd, env } = shell
  const [program = ''] = argv
  const toPrefix = (path: string): string | undefined =>
    basename(dirname(path)) === 'bin' ? dirname(dirname(resolve(cwd, path))) : undefined
  const inPath = (env['PATH'] ?? '').split(':').map((one) => join(one, program))
  const typed = toPrefix(program.includes('/') ? program : (inPath.find((one) => existsSync(one)) ?? ''))
  // A script's absolute path may as well be meant for the worker.
  const toPaths = (some: readonly string[]): string[] =>
    some
      .filter((word) => !word.startsWith('/'))
      .flatMap((word) => listMeanings(expandHome(shell, word), folders))
  const listPrefixes = (programs: readonly string[]): (string | undefined)[] =>
    [
      ...toPaths(programs).map(toPrefix),
      // With `$(VENV)/bin/python`, another word is the folder.
      ...(programs.some((word) => word.startsWith('$/bin/')) ? toPaths(words) : []),
      // A script names conda's own installation only to activate another environment.
    ].filter((path) => path && !existsSync(join(path, 'condabin')))
  // A `bin` in a list goes into `PATH`, which activates it too.
  const activations = words.flatMap((word) =>
    word.endsWith('/bin/activate') ? word : (/^([^:]*\/bin):/.exec(word)?.[1]?.concat('/activate') ?? []),
  )
  const programs = words.map((word) => word.replace(/\/bin$/, '/bin/python'))
  // Many shells activate conda's `base` unasked.
  const active = [env['VIRTUAL_ENV'], env['CONDA_DEFAULT_ENV'] === 'base' ? undefined : env['CONDA_PREFIX']]
  // A script may never run the program that it names, so that comes last. If it does, the command fails with a hint.
  const found = [
    typed,
    ...listPrefixes(activations),
    ...(WITHOUT_PYTHON.test(program) && !isPlaceholderCommand(argv) ? [] : active),
    ...listPrefixes(programs),
  ].find(isEnvironment)
  if (found !== undefined || !words.includes('poetry')) return found
  return [join(findProject(cwd), '.venv'), askTool(shell, ['poetry', 'env', 'info', '--path'])].find(
    isEnvironment,
  )
}

const expandHome = ({ env }: Shell, word: string): string =>
  word.replace(/^~(?=\/)/, () => env['HOME'] ?? homedir())

/** A worker replaces the path of the environment in the command itself, but cannot do so in a script. */
function findHomePaths(
  shell: Shell,
  prefix: string,
  argv: readonly string[],
  { words, folders }: CommandWords,
): Pick<PythonEnvironment, 'homePath' | 'scriptPath'> {
  const typed = splitWords(argv.join(' '))
  const naming = words.filter((word) =>
    listMeanings(expandHome(shell, word), folders).some((path) => dirname(path) === join(prefix, 'bin')),
  )
  const homePath = naming.find((word) => typed.includes(word) && /^(~|\.\.)\//.test(word))
  const scriptPath = naming.find((word) => !typed.includes(word))
  return {
    ...(homePath && { homePath: dirname(dirname(homePath)) }),
    ...(scriptPath && { scriptPath: scriptPath.replace(/^\$\//, '') }),
  }
}

/** An activation that fails here too, as of the environment of a script's author, does not count. */
function listOtherActivations(
  shell: Shell,
  prefix: string,
  argv: readonly string[],
  { words, folders, scripts }: CommandWords,
): string[] {
  const areOthers = (paths: readonly string[]): boolean => {
    const found = paths.filter((path) => isEnvironment(path) && !existsSync(join(path, 'condabin')))
    return found.length > 0 && !found.map(toRealPath).includes(toRealPath(prefix))
  }
  const byPath = words
    .filter((word) => word.endsWith('/bin/activate'))
    .filter((word) => areOthers(listMeanings(`${expandHome(shell, word)}/../..`, folders)))
  // Without its hook, `conda activate` does nothing in a script.
  const ofConda = words.some((word) => /(^|\/)conda\.sh$|^shell\.bash$/.test(word))
    ? readSmallText(expandHome(shell, '~/.conda/environments.txt')).split('\n')
    : []
  const byName = [...[argv.join(' '), ...scripts].join('\n').matchAll(/(?<=conda )activate ([\w.-]+)/g)]
    .filter(([, name]) => areOthers(ofConda.filter((path) => basename(path) === name)))
    .map(([text]) => text)
  return [...new Set([...byPath.map((word) => word.replace(/^[$~]\//, '')), ...byName])].slice(
    0,
    LIMITS.namedPathsMax,
  )
}

/** Without a project, uv takes the active environment or the nearest `.venv`. */
function findUvEnvironment({ cwd, env }: Shell, project: string): string | undefined {
  const isProject = /^\[(project|tool\.uv\.workspace)\]/m.test(readSmallText(join(project, 'pyproject.toml')))
  const places = isProject
    ? [resolve(project, env['UV_PROJECT_ENVIRONMENT'] || '.venv')]
    : [env['VIRTUAL_ENV'], ...listAncestors(cwd).map((folder) => join(folder, '.venv'))]
  return places.find(isEnvironment)
}

function checkPixiPlatforms(cwd: string): Notice[] {
  const manifests = listAncestors(cwd).flatMap((folder) =>
    ['pixi.toml', 'pyproject.toml'].map((name) => join(folder, name)),
  )
  const readPlatforms = (path: string): string[] =>
    readSmallText(path).match(/^platforms *= *\[[^\]]*(osx|win|linux)-[^\]]*/gm) ?? []
  const path = manifests.find((one) => readPlatforms(one).length > 0)
  return path && !readPlatforms(path).join().includes('linux-')
    ? notice('environment.pixi_platforms', { path: relative(cwd, path) })
    : []
}

/** Those of `conda env config vars`. Their values may be secrets. */
function listCondaVariables(prefix: string): string[] {
  const state = tryOrUndefined(() => JSON.parse(readSmallText(join(prefix, 'conda-meta/state'))))
  return Object.entries(Object(state?.env_vars))
    .flatMap(([name, value]) => (value === '***unset***' || !/^\w{1,100}$/.test(name) ? [] : name))
    .slice(0, LIMITS.namedPathsMax)
}

/** The root of the uv workspace, or else the nearest folder with a `pyproject.toml`. */
export function findProject(cwd: string): string {
  const above = listAncestors(cwd).filter((folder) => existsSync(join(folder, 'pyproject.toml')))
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
