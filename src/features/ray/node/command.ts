/** Builds each rank's command for a group with `--ray`. It runs the Ray launcher with the same Python as the user's command. */
import { readFileSync } from 'node:fs'
import { CodedError, LIMITS, type Resources } from '../../../base/index.ts'
import type { Command } from '../../../task/index.ts'
import { RAY_LAUNCHER_VARIABLE } from '../spec.ts'

/** The launcher's source code. Read once at startup, because an update may replace the file while the node runs. */
const RAY_LAUNCHER = readFileSync(new URL('./launcher.py', import.meta.url), 'utf8')
const LOAD_LAUNCHER = `import os; exec(os.environ["${RAY_LAUNCHER_VARIABLE}"])`

/** Python project managers whose `run` subcommand starts a program in the project's environment. */
const RUNNERS = new Set(['uv', 'poetry', 'pdm', 'pipenv', 'pixi', 'conda', 'mamba', 'micromamba'])

/** Runs the Python that is installed beside the program, or else the Python beside `ray`. */
const FIND_PYTHON = `python=python3
for near in ray "$0"; do
  near=$(command -v "$near") && near=$(readlink -f "$near") || continue
  if [ -e "\${near%/*}/ray" ] && [ -x "\${near%/*}/python" ]; then python=\${near%/*}/python; fi
done
command -v "$python" >/dev/null && exec "$python" "$@"
echo "populi: this machine has neither ray nor python3 in PATH; install Ray, or start the command with uv run" >&2
exit 127`

/** Ray's default fraction of memory for the object store, and the smallest store that Ray accepts. */
const OBJECT_STORE_SHARE = 0.3
const OBJECT_STORE_MIB_MIN = 80

const nameOf = (program: string): string => program.slice(program.lastIndexOf('/') + 1)
const isPython = (word: string): boolean => /^python(3(\.\d+)?)?$/.test(nameOf(word))
const isForPython = (word: string): boolean => word === '-m' || word.endsWith('.py')

interface Parts {
  /** The argv prefix that starts Python, such as `uv run python`. */
  readonly python: Command['argv']
  /** The user's command, which runs on the Ray head node in the same Python environment. */
  readonly command: readonly string[]
}

/** @throws CodedError `task.ray_program_unclear` */
export function splitRayCommand(argv: readonly string[]): Parts {
  const [program = '', verb, ...rest] = argv
  if (isPython(program)) return { python: [program], command: argv }
  if (!RUNNERS.has(nameOf(program)) || verb !== 'run')
    return { python: ['sh', '-c', FIND_PYTHON, program], command: argv }
  // Find where the program starts by its name, since only the runner (such as `uv`) knows which of its options take a value.
  const start = rest.findIndex((word, at) => {
    if (at === 0 && !word.startsWith('-')) return true
    const isValue = ['-p', '--python', '-n', '--name'].includes(rest[at - 1] ?? '')
    return word === '--' || (!isValue && (isPython(word) || isForPython(word)))
  })
  const [first, ...others] = start === -1 ? [] : rest.slice(rest[start] === '--' ? start + 1 : start)
  if (first === undefined) throw new CodedError('task.ray_program_unclear', { runner: nameOf(program) })
  return {
    python: [program, verb, ...rest.slice(0, start), isPython(first) ? first : 'python'],
    command: [...(isForPython(first) ? ['python'] : []), first, ...others],
  }
}

/** Wraps a command in the Ray launcher. @param node the machine of this rank. @param resources the task's resources per machine. */
export function wrapInRayLauncher(command: Command, node: string, resources: Resources = {}): Command {
  const { gpus = 0, cores = resources.max_cores, memory_mib: mib = resources.max_memory_mib } = resources
  const settings = {
    node,
    gpus,
    waitSeconds: LIMITS.rayHeadWaitMsMax / 1000,
    cores: cores && Math.max(1, Math.floor(cores)),
    memoryBytes: mib && mib * 2 ** 20,
    objectStoreBytes: mib && Math.max(OBJECT_STORE_MIB_MIN, Math.floor(mib * OBJECT_STORE_SHARE)) * 2 ** 20,
  }
  const parts = splitRayCommand(command.argv)
  return {
    ...command,
    argv: [...parts.python, '-c', LOAD_LAUNCHER, JSON.stringify(settings), ...parts.command],
    env: { ...command.env, [RAY_LAUNCHER_VARIABLE]: RAY_LAUNCHER },
  }
}
