/** How a command is changed so that it runs in its environment. */

import { z } from 'zod'
import { carryVariables, type PythonEnvironment, quoteForShell } from '../../../base/index.ts'
import { dropLauncher } from './launchers.ts'
import { UV_SYNC_PLAN } from './uv-calls.ts'

/** The guardian keeps this across a restart of the node, so later versions must read it. */
export const activationSchema = z.object({
  /** The `PATH` that the command would have had, and the folders before and after it. */
  searchPath: z.string(),
  first: z.array(z.string()),
  last: z.array(z.string()),
  variables: z.record(z.string(), z.string()),
  /** The environment whose `bin` has the programs. */
  prefix: z.string().optional(),
  /** Set if it has scripts that `conda activate` would run. */
  hasScripts: z.boolean().optional(),
  layer: z.string().optional(),
  /** The reason code, if the environment is not the one of home. */
  advice: z.string().optional(),
  /** The entries of the store that the command needs. */
  entries: z.array(z.string()),
})
export type Activation = z.output<typeof activationSchema>

const HOME_WORDS = ['~', '$HOME', `\${HOME}`]

const RUN_SCRIPTS =
  'for script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do . "$script" >&2; done; exec "$@"'

/**
 * `$0` is uv. Each package has three arguments, up to `--`: its source, an option for uv, and the archive in which its build is kept. An
 * extension may need the installed PyTorch for its build. setuptools builds beside the archive, or its objects would count as results.
 */
const INSTALL_SOURCES = `build() {
  echo "populi: building \${1##*/} for this machine; later commands reuse that" >&2
  mkdir -p "\${3%/*}" && echo '*' >"\${3%/*}/.gitignore" && rm -f "\${3%-*}"-*.tar && made=$(mktemp -d "$3.XXXXXX") || return
  printf '[build]\\nbuild_base = %s\\n' "$made" >"$made/cfg"
  install() { DIST_EXTRA_CONFIG=$made/cfg "$0" pip install --quiet --no-deps --python python --prefix "$POPULI_ENVIRONMENT_LAYER" "$@"; }
  { install $2 "$1" 2>/dev/null || install --no-build-isolation $2 "$1"; } || { rm -rf "$made"; return 1; }
  (cd "$POPULI_ENVIRONMENT_LAYER" && find . ! -type d -cnewer "$made/cfg" -print0 | tar --null -T - -cf "$made/tar") &&
    sync "$made/tar" && mv "$made/tar" "$3"
  rm -rf "$made"
}
while [ "$1" != -- ]; do
  if [ -f "$3" ]; then tar -C "$POPULI_ENVIRONMENT_LAYER" -xf "$3"; else build "$@"; fi </dev/null >&2 ||
    echo "populi: $1 could not be installed" >&2
  shift 3
done; shift; unset POPULI_ENVIRONMENT_LAYER; exec "$@"`

/**
 * Runs `uv sync` before the command, if `uv run` will not or a path dependency has changed. uv itself looks only at its project file, and
 * setuptools only for newer sources, so a copy would keep the package of an earlier task. Each has its folder and its name, up to `--`.
 */
const buildUvSync = (options: readonly string[]): string => `kept=$PWD/.cache/populi renewed= sums=
while [ "$1" != -- ]; do
  sum=$2:$(find "$1/" '(' -name '.?*' -o -name build -o -name '*.egg-info' -o -name __pycache__ ')' -prune -o -type f -exec cksum {} + | sort | cksum)
  grep -qsF " $sum;" "$kept/built" || renewed="$renewed --reinstall-package=$2"
  sums="$sums $sum;"
  shift 2
done; shift
if [ -n "$renewed$UV_NO_SYNC" ]; then
  mkdir -p "$kept" && echo '*' >"$kept/.gitignore" && printf '[build]\\nforce = 1\\n' >"$kept/cfg" && rm -f "$kept/built"
  DIST_EXTRA_CONFIG=$kept/cfg uv sync --inexact ${quoteForShell(options)} $renewed </dev/null >&2 || exit
  echo "$sums" >"$kept/built"
fi; exec "$@"`

/**
 * Removes from each `.venv` of the copy what uv would not install into a new one. `$1` is the key of a shared copy: only the first of
 * its tasks does so, because the others may have added packages since.
 */
const buildUvPruning = (projects: UvProjects): string => `prune() {
  venv=$PWD/$1; shift
  [ -f "$venv/pyvenv.cfg" ] || return 0
  names=$(UV_PROJECT_ENVIRONMENT=$venv uv ${UV_SYNC_PLAN.join(' ')} "$@" 2>&1 |
    awk -F '[ =]' '/^ - /{ gone[$3] } /^ [+] /{ kept[$3] } END { for (name in gone) if (!(name in kept)) print name }')
  [ -z "$names" ] || uv pip uninstall --quiet --python "$venv" $names
}
prune_all() { ${projects.map(({ venv, options }) => `prune ${quoteForShell([venv, ...options])}`).join(' && ')}; }
kept=.cache/populi
if [ -n "$1" ] && mkdir -p $kept && echo '*' >$kept/.gitignore
then (flock 9 2>/dev/null; [ "$(cat $kept/pruned)" = "$1" ] || { prune_all && echo "$1" >$kept/pruned; }) 9>>$kept/pruned
else rm -f $kept/pruned; prune_all
fi </dev/null >&2 || exit
shift; exec "$@"`

type UvProjects = NonNullable<PythonEnvironment['uvProjects']>

export interface CommandChange {
  readonly prune?: { readonly projects: UvProjects; readonly sharingKey: string } | undefined
  /** The paths by which the command may name its environment at home. */
  readonly homePaths?: readonly string[]
  readonly launcher?: readonly string[] | undefined
  readonly script?: string | undefined
  /** What `buildUvSync` takes. */
  readonly sync?: Readonly<Record<'options' | 'folders', readonly string[]>> | undefined
  /** The arguments of `INSTALL_SOURCES`. */
  readonly installs?: readonly string[] | undefined
}

interface Invocation {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

export function activate(
  { argv, env }: Invocation,
  { searchPath, first, last, variables, prefix, hasScripts, layer = '' }: Activation,
  { homePaths = [], launcher, script, installs, prune, sync }: CommandChange = {},
): Invocation {
  const move = (word: string, at: number): string =>
    homePaths.reduce((moved, path) => {
      // The path of a Python that belongs to no environment.
      if (at === 0 && moved === path) return `${prefix}/bin/python`
      if (path.startsWith('/')) return moved.replaceAll(`${path}/bin/`, () => `${prefix}/bin/`)
      if (path.startsWith('~/'))
        return HOME_WORDS.reduce(
          (text, home) => text.replaceAll(`${home}${path.slice(1)}/bin/`, () => `${prefix}/bin/`),
          moved,
        )
      const plain = moved.replace(/^\.\//, '')
      return at === 0 && plain.startsWith(`${path}/bin/`) ? prefix + plain.slice(path.length) : moved
    }, word)
  const carried = carryVariables(installs || prune || sync ? env : {}, 'POPULI_CARRIED_')
  return {
    argv: [
      ...(hasScripts ? ['bash', '-c', RUN_SCRIPTS, 'bash'] : []),
      ...(installs ? ['sh', '-c', INSTALL_SOURCES, ...installs, '--'] : []),
      ...(prune ? ['sh', '-c', buildUvPruning(prune.projects), 'sh', prune.sharingKey] : []),
      ...(sync ? ['sh', '-c', buildUvSync(sync.options), 'sh', ...sync.folders, '--'] : []),
      ...(carried.script ? ['sh', '-c', `${carried.script}exec "$@"`, 'sh'] : []),
      ...(prefix === undefined ? argv : dropLauncher(argv, launcher, script).map(move)),
    ],
    env: {
      ...variables,
      ...(first.length > 0 && { POPULI_ENVIRONMENT_PATH: first.join(':') }),
      ...(installs && { POPULI_ENVIRONMENT_LAYER: layer }),
      PATH: [...first, searchPath, ...last].join(':'),
      ...env,
      ...carried.aliases,
    },
  }
}
