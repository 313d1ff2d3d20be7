/** Finds the `uv.lock` that a command installs, and lets a task with GPUs install it while it waits (ADR 0145). */

import { existsSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { LIMITS, quoteForShell } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { askTool, type Shell } from './ask-tools.ts'
import { listSetupWords, locateUvCalls, readSmallText } from './command-words.ts'
import { findInstaller, findProject } from './find-environment.ts'

/** `uv run` removes no package, so the `.venv` of a copy would keep those of earlier tasks. */
export function withUvProjects({ cwd }: Shell, request: RunRequest): RunRequest {
  const { argv, folder, environment } = request
  if (!folder || !environment || environment.isOfUv || findInstaller(listSetupWords(folder))) return request
  const calls = locateUvCalls(argv, cwd).filter(({ start }) => !relative(folder.path, start).startsWith('..'))
  const projects = calls.map(({ start, choices }) => ({
    venv: relative(cwd, join(findProject(start), '.venv')),
    options: [`--project=${relative(cwd, start) || '.'}`, ...choices],
  }))
  const uvProjects = [...new Map(projects.map((one) => [one.venv, one])).values()]
  return uvProjects.length > 0
    ? { ...request, environment: { ...environment, uvProjects: uvProjects.slice(0, LIMITS.namedPathsMax) } }
    : request
}

export function withUvLock({ cwd, env }: Shell, request: RunRequest): RunRequest {
  const { argv, folder, environment, demand } = request
  const hasOtherPackages = environment?.prefix !== undefined && !environment.isOfUv
  if (!folder || !environment?.tools?.includes('uv') || hasOtherPackages) return request
  const calls = [
    ...(folder.setup ? locateUvCalls([folder.setup.run], folder.path) : []),
    ...locateUvCalls(argv, cwd),
  ]
  // A script prepares first, and trains last.
  const last = calls.findLast(({ usesLock }) => usesLock)
  const hasOwnPackages = (program = ''): boolean =>
    [cwd, last?.start ?? cwd].some((one) => /^# \/\/\/ script/m.test(readSmallText(resolve(one, program))))
  if (last === undefined || hasOwnPackages(last.program)) return request
  const { start, choices, flags } = last
  const lockFile = relative(folder.path, join(findProject(start), 'uv.lock'))
  if (lockFile.startsWith('..')) return request
  const isFixed = calls.some(
    (one) =>
      one.isSync || one.isVague || !one.usesLock || `${one.start}${one.choices}` !== `${start}${choices}`,
  )
  const program = (env['PATH'] ?? '')
    .split(':')
    .map((one) => resolve(cwd, one, 'uv'))
    .find((one) => existsSync(one))
  const toOptions = (from: string): string[] => [`--project=${relative(from, start) || '.'}`, ...choices]
  const lock = program && {
    program,
    cwd,
    file: join(folder.path, lockFile),
    options: toOptions(cwd),
    flags: [...flags],
    isFixed,
  }
  const readTime = (name: string): number =>
    statSync(join(folder.path, lockFile, '..', name), { throwIfNoEntry: false })?.ctimeMs ?? 0
  // The node's uv has neither the network nor the logins of this shell, and resolves from what this call leaves in the cache.
  const isEdited =
    demand?.resources?.gpus && flags.length === 0 && readTime('pyproject.toml') > readTime('uv.lock')
  if (isEdited) askTool({ cwd: start, env }, ['uv', 'lock', '--dry-run'])
  const cache = isEdited && askTool({ cwd: start, env }, ['uv', '--color=never', 'cache', 'dir'])
  // Its failure is left to the command, which meets it too.
  const run = `uv run --frozen ${quoteForShell(toOptions(folder.path))} true || true`
  const isEarly = demand?.resources?.gpus && !last.isVague && existsSync(join(folder.path, lockFile))
  return {
    ...request,
    environment: {
      ...environment,
      ...(lock && { lock: { ...lock, ...(cache && { cache: resolve(start, cache) }) } }),
    },
    ...(isEarly && {
      folder: { ...folder, setup: folder.setup ?? { run, when: [lockFile], gpus: false, isAutomatic: true } },
    }),
  }
}
