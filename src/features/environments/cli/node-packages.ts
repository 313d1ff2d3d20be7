/** Gives a command of Node.js the packages that it has at home, through a setup that the user need not write. */

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT_TOOLS } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { splitWords } from './command-words.ts'

/** By lock file. Unlike `npm ci`, these keep what is installed already, so they need no network then. */
const INSTALLERS = [
  ['pnpm-lock.yaml', 'pnpm install'],
  ['yarn.lock', 'yarn install'],
  ['bun.lock', 'bun install'],
  ['package.json', 'npm install --no-save --no-audit --no-fund'],
] as const
const USES_PACKAGES = /^(node|npm|npx|pnpm|yarn|bun)$|^(\.\/)?node_modules\//
const INSTALLS = /\b(npm|pnpm|yarn|bun) (ci|i|install|add|update|remove|uninstall)\b|\byarn$/
/** A file such as `node_modules/.gitkeep` is no package. */
const TRACKED_PACKAGES = [':(glob)**/node_modules/[!.]*', ':(glob)**/node_modules/*/**']

export function withNodePackages(request: RunRequest): RunRequest {
  const { argv, folder } = request
  const text = argv.join(' ')
  const program = /(^|\/)\w*sh$/.test(argv[0] ?? '') ? splitWords(text) : argv.slice(0, 1)
  if (folder === undefined || folder.setup !== undefined) return request
  if (!program.some((word) => USES_PACKAGES.test(word)) || INSTALLS.test(text)) return request
  const has = (name: string): boolean => existsSync(join(folder.path, name))
  const [, install] = INSTALLERS.find(([file]) => has(file)) ?? []
  if (install === undefined || !has('node_modules') || hasOwnPackages(folder)) return request
  // Without the installer, a script that needs no package still runs.
  const [tool = ''] = install.split(' ')
  const run = program.includes(tool) ? install : `! command -v ${tool} >/dev/null || ${install}`
  const when = readdirSync(folder.path)
    .filter((name) => PROJECT_TOOLS.lockFiles.test(name))
    .sort()
  return { ...request, folder: { ...folder, setup: { run, when, isAutomatic: true } } }
}

/** Whether packages are uploaded or kept. An installer would remove those that `package.json` lacks, and replace the others. */
function hasOwnPackages({ path, also, keep = [] }: NonNullable<RunRequest['folder']>): boolean {
  if ([...also, ...keep].some((one) => /(^|\/)node_modules(\/|$)/.test(one))) return true
  const list = ['ls-files', '--recurse-submodules', '--', ...TRACKED_PACKAGES]
  const { stdout } = spawnSync('git', ['-c', 'core.fsmonitor=false', ...list], {
    cwd: path,
    encoding: 'utf8',
  })
  return Boolean(stdout)
}
