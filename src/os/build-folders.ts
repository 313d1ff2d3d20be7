/** Finds the configured build folders of a project, without a walk through its data. */

import { type Dirent, lstatSync, readdirSync } from 'node:fs'
import { LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../base/index.ts'

/** Both paths are relative to the project. */
interface BuildFolder {
  readonly path: string
  readonly cache: string
}

export function listBuildFolders(project: string): BuildFolder[] {
  const { buildCaches, buildSources, buildParents } = PROJECT_TOOLS
  const has = (path: string): boolean =>
    tryOrUndefined(() => lstatSync(`${project}/${path}`, { throwIfNoEntry: false }))?.isFile() === true
  const read = (path: string): Dirent[] =>
    tryOrUndefined(() => readdirSync(`${project}/${path}`, { withFileTypes: true })) ?? []
  const search = (prefix: string, depth: number): BuildFolder[] =>
    read(prefix)
      .filter((one) => one.isDirectory() && !one.name.startsWith('.'))
      .slice(0, LIMITS.buildFolderProbesMax)
      .flatMap(({ name }) => {
        const path = prefix + name
        const hasSources = buildSources.some((one) => has(`${path}/${one}`))
        const cache = buildCaches.map((one) => `${path}/${one}`).find(has)
        if (cache !== undefined) return hasSources ? [] : { path, cache }
        return depth > 0 && (hasSources || buildParents.test(name)) ? search(`${path}/`, depth - 1) : []
      })
  return search('', 2)
}
