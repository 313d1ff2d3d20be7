/**
 * A task's own layer over a built environment, which many tasks share and none may change. It has the uploaded packages, and takes what
 * the command installs. Over a virtual environment it is another one, and over conda the user's site (`PYTHONUSERBASE`).
 */

import {
  copyFileSync,
  type Dirent,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { KiB, LAYER_MARKER, PATH_WATCH_VARIABLE, quoteForShell } from '../../../base/index.ts'
import { type LocalPackages, PLACEHOLDERS } from '../core/installed.ts'
import { ACCELERATE_HOOK } from './accelerate-hook.ts'

/** The file for `BASH_ENV`, in a layer whose task activates other environments. */
export const ACTIVATION_GUARD = 'populi-guard.bash'
/** A larger program is no script, and does not look for the Python beside it. */
const SCRIPT_BYTES_MAX = 16 * KiB
/** Deep enough for a package to add its own `share/jupyter/kernels/NAME`. */
const MIRRORED_LEVELS = 3
/** Python imports `sitecustomize` after the `.pth` files. */
const WATCH_LINE = `import os, sys; "${PATH_WATCH_VARIABLE}" in os.environ and sys.path.insert(0, os.environ["${PATH_WATCH_VARIABLE}"])\n`
/** Puts the packages of the worker's distribution last, if they are for this Python. */
const SYSTEM_LINE = `import site, sys; sys.base_prefix == "/usr" and sys.path.extend(filter(lambda one: one.startswith("/usr/lib"), site.getsitepackages(["/usr"])))\n`

/** bash goes on after a failed activation, so the rest of a script would run with the wrong packages. */
function buildActivationGuard(activations: readonly string[]): string {
  const patterns = activations.map((one) => `*[\\ /\\"\\']${quoteForShell([one])}[\\ \\"\\']*`)
  return `populi_guard() {
  case "$1 " in ${patterns.join(' | ')})
    echo "populi: the script ends, because \\\`$1\\\` has failed and it would go on with the packages of another environment. A task gets only one: submit each part as its own task, or name one for all with --environment FOLDER" >&2
    exit 1
  esac
}
trap 'populi_guard "$BASH_COMMAND"' ERR
`
}

interface LayerPlan {
  /** The built environment. A guest may have made it, so no link in it is followed. */
  readonly base: string
  readonly isConda: boolean
  readonly python: string
  /** Home's Python has the packages of its distribution, which are not recorded. */
  readonly usesSystem?: boolean | undefined
  readonly files: LocalPackages['files']
  readonly otherActivations?: readonly string[] | undefined
  /** The values of `PLACEHOLDERS`. */
  readonly folder: string
  readonly layer: string
}

/** @param at does not exist yet. @throws the errors of `node:fs` */
export function writeLayer(at: string, plan: LayerPlan): void {
  const site = join(at, `lib/python${plan.python}/site-packages`)
  for (const folder of [site, join(at, 'bin')]) mkdirSync(folder, { recursive: true })
  writeFileSync(join(at, LAYER_MARKER), '')
  const toLatin1 = (text: string): string => Buffer.from(text).toString('latin1')
  // These come first, so that none is written through a link.
  for (const [name, text] of plan.files) {
    const path = name.startsWith('site/') ? join(site, name.slice('site/'.length)) : join(at, name)
    const content = text
      .replaceAll(PLACEHOLDERS.folder, () => toLatin1(plan.folder))
      .replaceAll(PLACEHOLDERS.layer, () => toLatin1(plan.layer))
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content, { encoding: 'latin1', mode: name.startsWith('bin/') ? 0o755 : 0o644 })
  }
  for (const [name, text] of Object.entries(ACCELERATE_HOOK)) writeFileSync(join(site, name), text)
  writeFileSync(join(site, 'populi-watch.pth'), WATCH_LINE)
  if (plan.otherActivations?.length)
    writeFileSync(join(at, ACTIVATION_GUARD), buildActivationGuard(plan.otherActivations))
  if (plan.isConda) return
  const base = JSON.stringify(join(plan.base, `lib/python${plan.python}/site-packages`))
  writeFileSync(join(site, '00-populi.pth'), `import site; site.addsitedir(${escapeNonAscii(base)})\n`)
  if (plan.usesSystem) writeFileSync(join(site, 'zz-populi-system.pth'), SYSTEM_LINE)
  const isPrivate = (name: string): boolean => name === 'lib' || name === 'lib64'
  for (const entry of lstatSync(plan.base).isDirectory() ? listEntries(plan.base) : [])
    if (!isPrivate(entry.name))
      mirror(entry, join(at, entry.name), entry.name === 'bin' ? 1 : MIRRORED_LEVELS, true)
  if (!lstatSync(join(at, 'lib64'), { throwIfNoEntry: false })) symlinkSync('lib', join(at, 'lib64'))
}

const listEntries = (folder: string): Dirent[] => readdirSync(folder, { withFileTypes: true })

/** Python before 3.13 reads a `.pth` file in the encoding of the locale. */
const escapeNonAscii = (text: string): string =>
  text.replace(/[^ -~]/gu, (one) => `\\U${one.codePointAt(0)?.toString(16).padStart(8, '0')}`)

/** @param copies a small file is copied, because a script finds its environment by its real path. */
function mirror(entry: Dirent, to: string, levels: number, copies: boolean): void {
  const from = join(entry.parentPath, entry.name)
  if (entry.isDirectory() && levels > 0) {
    mkdirSync(to, { recursive: true })
    for (const inner of listEntries(from))
      mirror(inner, join(to, inner.name), levels - 1, entry.name === 'bin')
  } else if (lstatSync(to, { throwIfNoEntry: false }) !== undefined) return
  else if (entry.isSymbolicLink()) symlinkSync(copies ? readlinkSync(from) : from, to)
  else if (copies && entry.isFile() && lstatSync(from).size <= SCRIPT_BYTES_MAX) copyFileSync(from, to)
  else symlinkSync(from, to)
}
