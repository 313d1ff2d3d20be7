/**
 * The direction of imports (docs/ARCHITECTURE.md): base ← cores ← queue ← os ← adapters ← node ← cli ← features ← library. Modules of one layer
 * never import each other, except features. Another module is entered only through its `index.ts`, or that of a folder in it, so that a
 * command that only talks to a node does not load what runs one. The folders of `node` have an order of their own.
 */
import { type Import, importsOf, resolve } from './imports.ts'
import type { Finding, TextFile } from './repository.ts'

/** Modules by layer: a module may import modules of the layers before its own. */
const LAYERS = [
  ['base'],
  ['raft', 'membership', 'authority', 'task', 'placement', 'words', 'contract'],
  ['queue'],
  ['os'],
  ['net', 'mdns', 'store', 'gpu', 'exec', 'http', 'telemetry'],
  ['node'],
  ['cli'],
  ['features'],
  ['library'],
] as const satisfies readonly (readonly string[])[]

/** The folders of `node`: each may import those before it. `''` stands for the files that lie loose in `node` and compose it. */
const NODE_FOLDERS = [
  ...[
    'roles',
    'transport',
    'peers',
    'text-files',
    'awake',
    'config',
    'identity',
    'control',
    'task-options',
    'events',
    'audit',
  ],
  ...[
    'members',
    'authority',
    'data-dir',
    'joining',
    'worker',
    'devices',
    'submitter',
    'mesh',
    'policy',
    'local',
    '',
  ],
] as const

const LIST = 'src/features/index.ts'
/** Besides the library, only the entry of the program knows which features there are. */
const PROGRAM = 'src/cli/program.ts'

/** Top-level folders of code besides `src`, and what they may import of each other. */
const OUTSIDE: Readonly<Record<string, readonly string[]>> = {
  bootstrap: ['src'],
  simulations: ['src'],
  test: ['src', 'bootstrap', 'simulations'],
  'vitest.config.ts': ['test'],
}

/**
 * Packages that a pure module may import. The linter sees to the rest of its purity: `biome.json` names the globals that it may not use, and
 * `pure-core.grit` finds promises.
 */
const PURE_PACKAGES = ['zod']
const PURE_MODULES: readonly string[] = [
  'base',
  'raft',
  'membership',
  'authority',
  'task',
  'placement',
  'queue',
  'words',
]
const isPure = (path: string): boolean =>
  PURE_MODULES.includes(moduleOf(path) ?? '') || /^src\/features\/\w+\/core\//.test(path)
/** Where time enters, and where bytes become values. */
const IMPURE_PACKAGES: Readonly<Record<string, readonly string[]>> = {
  'src/base/clock.ts': ['node:os'],
  'src/base/codec.ts': ['cborg'],
  // When garbage is collected changes no result.
  'src/base/collect-garbage.ts': ['node:v8', 'node:vm'],
  'src/base/text-marks.ts': ['cborg'],
  'src/base/bulk-cbor.ts': ['cborg'],
  // These compute, and do nothing else.
  'src/words/cpace.ts': ['@noble/curves/ed25519.js', '@noble/hashes/sha2.js'],
  'src/words/confirmation.ts': ['@noble/hashes/hkdf.js', '@noble/hashes/hmac.js', '@noble/hashes/sha2.js'],
}

/** The module of a file in `src`: the first folder; undefined for `src/index.ts` and for files outside of `src`. */
export function moduleOf(path: string): string | undefined {
  return /^src\/([^/]+)\//.exec(path)?.[1]
}

export function checkLayering(files: readonly TextFile[]): Finding[] {
  return files.flatMap((file) => [
    ...unknownModule(file),
    ...builtinsTaken(file),
    ...importsOf(file).flatMap((one) => {
      const defect = importDefect(file.path, one)
      return defect === undefined ? [] : [`${file.path}:${one.line}: ${defect}`]
    }),
  ])
}

function unknownModule(file: TextFile): Finding[] {
  const module = moduleOf(file.path)
  if (module === undefined || layerOf(module) >= 0) return []
  return [`${file.path}:1: room ${module} has no place in the layers`]
}

/** `process.getBuiltinModule` makes a pure module as impure as an import does. */
function builtinsTaken({ path, text }: TextFile): Finding[] {
  if (!isPure(path)) return []
  return [...text.matchAll(/getBuiltinModule\('([^']+)'\)/g)].flatMap(({ 1: name = '', index }) =>
    IMPURE_PACKAGES[path]?.includes(name) === true
      ? []
      : [`${path}:${text.slice(0, index).split('\n').length}: a pure room may not take ${name}`],
  )
}

function importDefect(from: string, one: Import): string | undefined {
  const target = resolve(from, one.specifier)
  if (target === undefined) return from.startsWith('src/') ? packageDefect(from, one) : undefined
  const [fromTop, targetTop] = [topOf(from), topOf(target)]
  if (fromTop !== targetTop) {
    if (fromTop === 'src' || !OUTSIDE[fromTop]?.includes(targetTop))
      return `${fromTop} may not import ${targetTop}`
    // Tests may import any file of a module.
    return fromTop === 'test' || targetTop !== 'src' ? undefined : faceDefect(target)
  }
  return fromTop === 'src' ? moduleDefect(from, target, one) : undefined
}

function packageDefect(from: string, { specifier, isOfTypes }: Import): string | undefined {
  const isAllowed = PURE_PACKAGES.includes(specifier) || IMPURE_PACKAGES[from]?.includes(specifier) === true
  if (isPure(from) && !isAllowed) return `a pure room may not import ${specifier}`
  // An import reads all names of the module, and that of `WebSocket` loads Node's client for fetch and web sockets.
  if (/^node:https?2?$/.test(specifier) && !isOfTypes)
    return `process.getBuiltinModule('${specifier}') costs 12 MiB less`
  return undefined
}

const featureOf = (path: string): string | undefined => /^src\/features\/(\w+)\//.exec(path)?.[1]

function featureDefect(from: string, target: string, { names, isOfTypes }: Import): string | undefined {
  if (moduleOf(from) !== 'features') {
    const mayKnowList = from === PROGRAM || moduleOf(from) === 'library'
    // The library shows the views of features in its types.
    const isType = moduleOf(from) === 'library' && isOfTypes
    return mayKnowList && (target === LIST || isType)
      ? undefined
      : 'the core may import only the list of features'
  }
  if (target === LIST) return 'a feature may not import the list of features'
  const isInNode = (path: string): boolean => /^src\/features\/\w+\/node\//.test(path)
  if (isInNode(target) && !isInNode(from) && !isOfTypes && !names.includes('*'))
    return 'only the node of a feature may load its node at once'
  if (target.startsWith(MIGRATIONS) && target.endsWith('/index.ts')) return undefined
  return featureOf(from) === featureOf(target) ? undefined : faceDefect(target)
}

/** The migrations convert the records of every module, so they may import any file. Other features may enter each of their folders. */
const MIGRATIONS = 'src/features/migrations/'

function moduleDefect(from: string, target: string, one: Import): string | undefined {
  if (from.startsWith(MIGRATIONS) && featureOf(target) !== 'migrations' && target !== LIST) return undefined
  const [fromModule, targetModule] = [moduleOf(from), moduleOf(target)]
  if (targetModule === 'features') return featureDefect(from, target, one)
  if (isPure(from) && fromModule === 'features' && targetModule !== 'base' && targetModule !== 'task')
    return `a pure core may not import ${targetModule}`
  if (fromModule === targetModule) return fromModule === 'node' ? nodeDefect(from, target) : undefined
  if (targetModule === undefined) return 'nothing in src may import the entry of the library'
  if (fromModule !== undefined && layerOf(targetModule) >= layerOf(fromModule))
    return `${fromModule} may not import ${targetModule}`
  return faceDefect(target)
}

function nodeDefect(from: string, target: string): string | undefined {
  const [fromFolder, targetFolder] = [nodeFolderOf(from), nodeFolderOf(target)]
  const order: readonly string[] = NODE_FOLDERS
  for (const folder of [fromFolder, targetFolder])
    if (!order.includes(folder)) return `folder node/${folder} has no place in the order`
  if (order.indexOf(targetFolder) <= order.indexOf(fromFolder)) return undefined
  return `node/${fromFolder} may not import node/${targetFolder}`
}

const nodeFolderOf = (path: string): string => /^src\/node\/(?:([^/]+)\/)?/.exec(path)?.[1] ?? ''

function faceDefect(target: string): string | undefined {
  return /^src\/(features\/)?([^/]+\/){0,2}index\.ts$|^src\/features\/(feature|\w+\/spec)\.ts$/.test(target)
    ? undefined
    : `${target} is not an index.ts`
}

function layerOf(module: string): number {
  return LAYERS.findIndex((modules: readonly string[]) => modules.includes(module))
}

function topOf(path: string): string {
  return path.split('/', 1).join()
}
