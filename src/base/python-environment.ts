/** The Python environment of a task (ADR 0127). Requests and records carry it, and the feature `environments` gives it its meaning. */
import { z } from 'zod'
import { LIMITS } from './limits.ts'
import { listUrlVariables } from './urls.ts'

/** The JSON of control calls has `null` for a field without a value. */
const optional = <Value extends z.ZodType>(schema: Value) =>
  schema
    .nullish()
    .transform((value) => value ?? undefined)
    .optional()

const path = z.string().min(1).max(LIMITS.copyPathCharsMax)

/** The programs that a worker fetches if a command needs them. */
export const ENVIRONMENT_TOOLS = ['uv', 'pixi', 'poetry'] as const

const indexSchema = z.object({
  kind: z.enum(['default', 'extra', 'links']),
  url: path,
  name: optional(z.string().regex(/^[\w.-]{1,100}$/)),
  isPrivate: optional(z.boolean()),
})

export const pythonEnvironmentSchema = z.object({
  /** Its folder on the machine where the task was typed. Absent if a setup or a launcher installs the packages. */
  prefix: optional(path),
  /** `prefix` is the path of a Python program that belongs to no environment, such as the system's or one of pyenv. */
  isInterpreter: optional(z.boolean()),
  /** The version of its Python and that Python's folders for packages, in their order, if `prefix` does not tell them. */
  sites: optional(
    z.object({
      python: z.string().regex(/^3\.\d{1,3}t?$/),
      folders: z.array(path).max(LIMITS.environmentIndexesMax),
    }),
  ),
  /** Its path in the uploaded folder, or that of the environment which a setup makes. */
  inside: optional(path),
  /** `--environment` has named it. */
  isNamed: optional(z.boolean()),
  /** The first words of the command, such as `poetry run`, which only activate it. */
  launcher: optional(z.array(z.string())),
  /** The command that the word after the launcher stands for, as in `[scripts]` of a Pipfile. */
  script: optional(z.string()),
  /** `uv run` uses it, and adds what its lock file has. */
  isOfUv: optional(z.boolean()),
  /** Its folder as the command names it, such as `~/envs/ml`. */
  homePath: optional(path),
  /** A path in it that a script names, and that no worker has. */
  scriptPath: optional(path),
  /** How its scripts activate other environments of that machine, such as `other/bin/activate` or `activate ml`. */
  otherActivations: optional(z.array(path).max(LIMITS.namedPathsMax)),
  /** The variables that its activation sets at home, and that the task does not have. */
  unsentVariables: optional(z.array(z.string().regex(/^\w{1,100}$/)).max(LIMITS.namedPathsMax)),
  tools: optional(z.array(z.enum(ENVIRONMENT_TOOLS)).max(ENVIRONMENT_TOOLS.length)),
  /** The Python for uv, such as `3.13`. Without `isPinned`, the project does not name it. */
  python: optional(z.object({ version: z.string().regex(/^3\.\d{1,3}t?$/), isPinned: z.boolean() })),
  /** The `uv.lock` that the command installs, and how the user's uv is asked about it. `isFixed`: no `uv sync` of ours can take the place of the command's. */
  lock: optional(
    z.object({
      program: path,
      cwd: path,
      file: path,
      cache: optional(path),
      options: z.array(z.string()),
      flags: z.array(z.string()),
      isFixed: z.boolean(),
    }),
  ),
  /** The projects whose `.venv` uv keeps in the copy, as the command's folder leads to it, and the options for `uv sync`. */
  uvProjects: optional(
    z.array(z.object({ venv: path, options: z.array(z.string()) })).max(LIMITS.namedPathsMax),
  ),
  /** Set by the node: the path dependencies of that lock file which are not editable. */
  builtFolders: optional(
    z.array(z.object({ path, name: z.string().regex(/^\w[\w.-]*$/) })).max(LIMITS.environmentPackagesMax),
  ),
  /** Set by the node for a task with GPUs: the frameworks that it has for Linux. */
  locked: optional(
    z.object({
      python: z.string().regex(/^3\.\d{1,3}t?$/),
      packages: z.array(z.string().regex(/^\w[\w.-]*==\w[\w.!+-]*$/)).max(LIMITS.environmentPackagesMax),
    }),
  ),
  /** In the user's order. They have no login, and the node replaces what may be a token with a variable. */
  indexes: optional(z.array(indexSchema).max(LIMITS.environmentIndexesMax)),
  /** Those that uv in the command has from variables and settings outside the project. */
  uvIndexes: optional(z.array(indexSchema).max(LIMITS.environmentIndexesMax)),
  /** The folders of `--find-links` on the machine where the task was typed. */
  linkFolders: optional(z.array(path).max(LIMITS.environmentIndexesMax)),
  /** Set by the node: the compiled modules of editable packages, as paths in the uploaded folder. */
  extensions: optional(z.array(path).max(LIMITS.uploadedPackageFilesMax)),
  /** Set by the node: a few of its indexes and packages that only a trusted worker may get. */
  privateParts: optional(z.array(path).max(LIMITS.namedPathsMax)),
  /** Set by the node, compressed: what is installed. */
  packages: optional(z.string()),
  /** Set by the node, compressed: the packages that came from no index. */
  local: optional(z.string()),
})
export type PythonEnvironment = z.output<typeof pythonEnvironmentSchema>

export const listAllIndexes = ({
  indexes = [],
  uvIndexes = [],
}: PythonEnvironment = {}): z.output<typeof indexSchema>[] => [...indexes, ...uvIndexes]

/** The file that tells a task's layer over a built environment from an environment that a command has made. */
export const LAYER_MARKER = '.populi-layer'

/** The variables that change what a package compiles. */
export const COMPILER_VARIABLE =
  /^(CMAKE_|TORCH_CUDA_)|^(CUDA_HOME|CUDACXX|CUDAARCHS|FORCE_CUDA|CC|CXX|(C|CXX|LD)FLAGS)$/i

/** The variables of a task that its installers get too. */
export const isBuildVariable = (name: string, environment?: PythonEnvironment): boolean =>
  listAllIndexes(environment).some(({ url }) => listUrlVariables(url).includes(name)) ||
  COMPILER_VARIABLE.test(name) ||
  /^(UV_|PIP_|POETRY_HTTP_|GIT_|CONDA_|MAMBA_)|^MAX_JOBS$|_PROXY$/i.test(name)

/** Starts the user's login shell. Debian's /etc/profile resets `PATH`, so the task's environment is put first again afterwards. */
export const LOGIN_SHELL_SCRIPT = `[ -z "$POPULI_ENVIRONMENT_PATH" ] || exec "$SHELL" -l -c 'exec env PATH="$POPULI_ENVIRONMENT_PATH:$PATH" "$SHELL"'; exec "$SHELL" -l`

/** The flags for `accelerate launch` that the user's default config gives, and the sections of it that have none. */
export const ACCELERATE_VARIABLES = {
  flags: 'POPULI_ACCELERATE_FLAGS',
  unsent: 'POPULI_ACCELERATE_UNSENT',
} as const

/** The folder with the `sitecustomize` module that logs the paths of a Python program. */
export const PATH_WATCH_VARIABLE = 'POPULI_PATH_WATCH'

/** How Python may get that module. `any` also allows `PYTHONPATH`, which a script of the project might extend as if it were empty. */
export const pathWatchSchema = z.enum(['layer', 'any'])

/** The paths that a command has not found: relative to its folder, below `~`, or absolute. */
export const missedPathsSchema = z.array(z.string().max(LIMITS.missedPathCharsMax)).max(LIMITS.missedPathsMax)
