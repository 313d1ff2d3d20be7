/**
 * Decides which modules share a file. By itself, the bundler makes a file for each combination of entries and `import()` calls that reach
 * a module. With a loader for each feature, that is a hundred files, and each costs half a millisecond at every start.
 */
import { join } from 'node:path'

interface Graph {
  getModuleInfo(
    id: string,
  ): { importedIds: readonly string[]; dynamicallyImportedIds: readonly string[] } | null
}

export function chunkNames(root: string): (id: string, graph: Graph) => string | null {
  let names: ReadonlyMap<string, string> | undefined
  return (id, graph) => {
    names ??= namesIn(graph, (path) => join(root, path))
    return names.get(id) ?? null
  }
}

function namesIn(graph: Graph, at: (path: string) => string): ReadonlyMap<string, string> {
  const loadedBy = (roots: readonly string[]): ReadonlySet<string> => {
    const loaded = new Set(roots)
    for (const id of loaded) for (const next of graph.getModuleInfo(id)?.importedIds ?? []) loaded.add(next)
    return loaded
  }
  const lazyOf = (id: string): readonly string[] => graph.getModuleInfo(id)?.dynamicallyImportedIds ?? []
  const [program, node] = [at('src/cli/program.ts'), at('src/node/index.ts')]
  const ofCommands = loadedBy([program])
  // Some commands load more later, and still no node.
  const light = new Set(ofCommands)
  for (const id of light)
    for (const loaded of lazyOf(id).map((lazy) => loadedBy([lazy])))
      if (!loaded.has(node)) for (const one of loaded) light.add(one)
  const ofFeatures = [...ofCommands].flatMap(lazyOf).filter((id) => id.endsWith('/node/index.ts'))
  const named = [
    // The library shares the commands, and must not run the program. The code cache loads them.
    ...[...ofCommands]
      .filter((id) => id !== program && id !== at('src/cli/code-cache.ts'))
      .map((id) => [id, 'commands'] as const),
    ...[...loadedBy([node, ...ofFeatures])].flatMap((id) => (light.has(id) ? [] : [[id, 'node'] as const])),
  ]
  return new Map(named)
}
