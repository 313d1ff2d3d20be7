/**
 * Runs a setup such as `uv sync` in the folder copy before a command. One shell runs the setup and then execs the command, so both share
 * a guardian, a lease and the output. A file next to the copy records the last setup and the copy's file names at that time.
 */

import { createHash } from 'node:crypto'
import {
  appendFileSync,
  chmodSync,
  existsSync,
  lstatSync,
  readFileSync,
  realpathSync,
  type Stats,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { quoteForShell, tryOrUndefined } from '../../../base/index.ts'
import { CONTAINER_CHANGES_SCRIPT } from '../../../os/index.ts'
import type { Command, UploadedFolder } from '../../../task/index.ts'
import { SETUP_RUNNING_MARKER, setupFileOf } from '../core/index.ts'

/** Runs the setup, then execs the command. The setup gets no stdin and prints to stderr, leaving stdin and stdout to the command.
 * Poetry and Pipenv install into the copy, where no task with another lock file changes the packages. */
const SCRIPT = `${CONTAINER_CHANGES_SCRIPT}
printf 'populi: setup: %s\\n' "$POPULI_SETUP" >&2
echo ${SETUP_RUNNING_MARKER} > "$POPULI_SETUP_FILE"
sync "$POPULI_SETUP_FILE" 2>/dev/null
[ -z "$POPULI_SETUP_REPEAT" ] || mark_start 2>/dev/null
(
  [ -z "$POPULI_SETUP_NO_GPUS" ] || export CUDA_VISIBLE_DEVICES= HIP_VISIBLE_DEVICES= ROCR_VISIBLE_DEVICES=
  export POETRY_VIRTUALENVS_IN_PROJECT="\${POETRY_VIRTUALENVS_IN_PROJECT-true}" PIPENV_VENV_IN_PROJECT="\${PIPENV_VENV_IN_PROJECT-1}"
  cd "$POPULI_SETUP_FOLDER" && eval "$POPULI_SETUP"
) </dev/null >&2 || {
  code=$?
  [ $code -ge 128 ] || : > "$POPULI_SETUP_FILE"
  echo "populi: the setup failed with exit code $code, so the command was not started" >&2
  exit $code
}
if [ -n "$POPULI_SETUP_REPEAT" ] && list_changes "$POPULI_SETUP_FOLDER" 2>/dev/null | read -r _; then
  echo 'populi: the setup will run before every command, because a container keeps nothing outside the folder' >&2
  POPULI_SETUP_STATE=$POPULI_SETUP_REPEAT
fi
# After a power cut, an installer would take its empty files for installed packages.
sync -f "$POPULI_SETUP_FOLDER" 2>/dev/null || sync 2>/dev/null
{ echo "$POPULI_SETUP_STATE"; ls -A "$POPULI_SETUP_FOLDER"; } > "$POPULI_SETUP_FILE"
sync "$POPULI_SETUP_FILE" 2>/dev/null
# File times have steps of up to 10 ms, and tell the files of the setup from those of the command.
sleep 0.02 2>/dev/null
unset POPULI_SETUP POPULI_SETUP_NO_GPUS POPULI_SETUP_REPEAT POPULI_SETUP_FOLDER POPULI_SETUP_STATE POPULI_SETUP_FILE
`

/** A shell drops variables with names such as `my.opt`. Their values pass it under other names, and `env` sets them for the command. */
function carryVariables(env: Command['env']): { aliases: Command['env']; script: string } {
  const dropped = Object.entries(env).filter(([name]) => !/^[A-Za-z_]\w*$/.test(name))
  const aliases = Object.fromEntries(dropped.map(([, value], at) => [`POPULI_SETUP_${at}`, value]))
  const words = dropped.map(([name], at) => `${quoteForShell([name])}="$POPULI_SETUP_${at}"`)
  const script = `set -- env -- ${words.join(' ')} "$@"; unset ${Object.keys(aliases).join(' ')}\n`
  return { aliases, script: dropped.length === 0 ? '' : script }
}

/** Gives each copy its own named conda environments, unless the task knows one by its path. */
function withOwnCondaEnvironments(command: Command, folder: string, setup: string): Command {
  const text = [setup, ...command.argv, ...Object.values(command.env)].join(' ')
  if (
    !/\b(conda|mamba|micromamba)\b/.test(setup) ||
    text.includes('/envs/') ||
    'POPULI_IMAGE_ID' in command.env
  )
    return command
  return { ...command, env: { CONDA_ENVS_PATH: join(folder, '.cache/conda-envs'), ...command.env } }
}

/**
 * @param folder the folder copy.
 * @param copies all copies of the same folder.
 * @returns the command, preceded by its setup if something has changed since the last one.
 */
export function wrapWithSetup(
  given: Command,
  folder: string,
  { run, when, gpus }: NonNullable<UploadedFolder['setup']>,
  copies: readonly string[] = [],
  isDue = false,
): Command {
  const command = withOwnCondaEnvironments(given, folder, run)
  const file = setupFileOf(folder)
  const imageId = command.env['POPULI_IMAGE_ID']
  // The prefix invalidates the records of version 0.3, which did not check for changes to the container.
  const hash = createHash('sha256')
    .update(run)
    .update(imageId === undefined ? '' : `container ${imageId}`)
  for (const path of when) hash.update(`\0${path}\0`).update(contentIn(folder, path))
  const state = hash.digest('hex')
  // Check that the setup's files still exist: between commands, the copy keeps only machine-specific and uploaded files.
  const [last, ...made] = contentIn(dirname(file), basename(file)).toString().trimEnd().split('\n')
  const isWhole = last === state && made.every((name) => statOf(join(folder, name)) !== undefined)
  if (!isDue && isWhole && !isReplaced(folder, made, when) && !isOverruled(folder, copies, state))
    return command
  if (last !== '') writeFileSync(ensureSetupFile(folder), '')
  // A setup that has changed its container records this state instead, and therefore never counts as done.
  const repeatState = createHash('sha256').update(state).digest('hex')
  const { aliases, script } = carryVariables(command.env)
  const env = {
    ...command.env,
    ...aliases,
    POPULI_SETUP: run,
    ...(gpus === false && { POPULI_SETUP_NO_GPUS: '1' }),
    POPULI_SETUP_FOLDER: folder,
    POPULI_SETUP_STATE: last === repeatState ? repeatState : state,
    ...(imageId !== undefined && last !== repeatState && { POPULI_SETUP_REPEAT: repeatState }),
    POPULI_SETUP_FILE: file,
  }
  return { ...command, argv: ['/bin/sh', '-c', `${SCRIPT}${script}exec "$@"`, 'sh', ...command.argv], env }
}

export const hasSetupEnded = (folder: string): boolean =>
  /^\w{64}\n/.test(contentIn(dirname(folder), basename(setupFileOf(folder))).toString())

/** Creates the setup record file if it is missing, so that it can be mounted into a container or sandbox. Returns its path. */
export function ensureSetupFile(folder: string): string {
  const file = setupFileOf(folder)
  // The last command may have removed the file's permissions.
  if (existsSync(file)) chmodSync(file, 0o600)
  appendFileSync(file, '')
  return file
}

/** Whether uploads replaced the setup's output. That happens if its inputs were changed, it ran on another machine, and the inputs were reverted. */
function isReplaced(folder: string, made: readonly string[], when: readonly string[]): boolean {
  const setupMs = statOf(setupFileOf(folder))?.mtimeMs ?? 0
  const isNewer = (path: string, time: 'mtimeMs' | 'ctimeMs'): boolean => {
    const stats = statOf(join(folder, path))
    return stats?.isFile() === true && stats[time] > setupMs
  }
  return (
    [...when, 'populi.project.toml'].some((path) => !made.includes(path) && isNewer(path, 'ctimeMs')) &&
    made.some((path) => !when.includes(path) && isNewer(path, 'mtimeMs'))
  )
}

/** Whether another setup has run in another copy since. It may have changed what both install outside the folder. */
function isOverruled(folder: string, copies: readonly string[], state: string): boolean {
  const readMs = (copy: string): number => statOf(setupFileOf(copy))?.mtimeMs ?? 0
  const newest = copies.reduce((one, other) => (readMs(other) > readMs(one) ? other : one), folder)
  const last = contentIn(dirname(newest), basename(setupFileOf(newest))).toString()
  return /^\w{64}\n/.test(last) && !last.startsWith(state)
}

/** Uses `lstat`, so that dangling links are found too. */
const statOf = (path: string): Stats | undefined => tryOrUndefined(() => lstatSync(path))

/** Reads a regular file inside `folder`; anything else reads as empty. A non-admin could otherwise name the node's key or a blocking pipe. */
function contentIn(folder: string, path: string): Buffer {
  const content = tryOrUndefined(() => {
    const real = realpathSync(join(folder, path))
    const isFile = real.startsWith(`${realpathSync(folder)}/`) && lstatSync(real).isFile()
    return isFile ? readFileSync(real) : undefined
  })
  return content ?? Buffer.alloc(0)
}
