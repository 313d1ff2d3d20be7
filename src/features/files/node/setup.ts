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
  mkdirSync,
  readFileSync,
  realpathSync,
  type Stats,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { carryVariables, LAYER_MARKER, tryOrUndefined } from '../../../base/index.ts'
import { CONTAINER_CHANGES_SCRIPT } from '../../../os/index.ts'
import type { Command, UploadedFolder } from '../../../task/index.ts'
import { SETUP_RUNNING_MARKER, STATE_FOLDER_NAME, setupFileOf } from '../core/index.ts'

/** What an automatic setup records when it has failed: it has ended, and runs again before the next command. */
const FAILED_STATE = '0'.repeat(64)
/** A file in a `.venv` that a setup has made, with the state of that setup. */
const VENV_STATE = '.populi-state'

/** Runs the setup, then execs the command. The setup gets no stdin and prints to stderr, leaving stdin and stdout to the command.
 * Poetry and Pipenv install into the copy, where no task with another lock file changes the packages. */
const SCRIPT = `${CONTAINER_CHANGES_SCRIPT}
printf 'populi: setup: %s\\n' "$POPULI_SETUP" >&2
echo ${SETUP_RUNNING_MARKER} > "$POPULI_SETUP_FILE"
sync "$POPULI_SETUP_FILE" 2>/dev/null
# pip and Poetry remove no package, so a .venv that a setup has made serves only the files that it was made from.
populi_venv=$POPULI_SETUP_FOLDER/.venv
[ -n "$POPULI_SETUP_AUTOMATIC" ] || [ ! -f "$populi_venv/${VENV_STATE}" ] ||
  [ "$(cat "$populi_venv/${VENV_STATE}")" = "$POPULI_SETUP_STATE" ] || rm -rf "$populi_venv"
[ -z "$POPULI_SETUP_AUTOMATIC" ] && [ ! -e "$populi_venv" ] || populi_venv=
mark_venv() {
  [ -z "$populi_venv" ] || [ -L "$populi_venv" ] || [ ! -f "$populi_venv/pyvenv.cfg" ] ||
    echo "$POPULI_SETUP_STATE" > "$populi_venv/${VENV_STATE}"
}
[ -z "$POPULI_SETUP_REPEAT" ] || mark_start 2>/dev/null
(
  [ -z "$POPULI_SETUP_NO_GPUS" ] || export CUDA_VISIBLE_DEVICES= HIP_VISIBLE_DEVICES= ROCR_VISIBLE_DEVICES=
  export POETRY_VIRTUALENVS_IN_PROJECT="\${POETRY_VIRTUALENVS_IN_PROJECT-true}" PIPENV_VENV_IN_PROJECT="\${PIPENV_VENV_IN_PROJECT-1}"
  cd "$POPULI_SETUP_FOLDER" && eval "$POPULI_SETUP"
) </dev/null >&2 || {
  code=$?
  mark_venv
  # npm has exit codes above 128 of its own, so only those of SIGINT, SIGKILL and SIGTERM count as an interruption.
  case $POPULI_SETUP_AUTOMATIC:$code in :* | *:130 | *:137 | *:143)
    [ $code -ge 128 ] || : > "$POPULI_SETUP_FILE"
    echo "populi: the setup failed with exit code $code, so the command was not started" >&2
    exit $code
  esac
  echo "populi: the setup failed with exit code $code, so the command runs without it" >&2
  # The packages of an earlier lock file would give wrong results.
  [ "$POPULI_SETUP_AUTOMATIC" != update ] || rm -rf "$POPULI_SETUP_FOLDER/node_modules"
  POPULI_SETUP_STATE=${FAILED_STATE} POPULI_SETUP_REPEAT=
}
mark_venv
if [ -n "$POPULI_SETUP_REPEAT" ] && list_changes "$POPULI_SETUP_FOLDER" 2>/dev/null | read -r _; then
  echo 'populi: the setup will run before every command, because a container keeps nothing outside the folder' >&2
  POPULI_SETUP_STATE=$POPULI_SETUP_REPEAT
fi
# The layer of a recorded environment ends with its task. A file in it counts as made by the setup, which then runs again.
POPULI_SETUP_MADE=\${VIRTUAL_ENV:-$PYTHONUSERBASE}
if [ -z "$POPULI_SETUP_AUTOMATIC" ] && [ -e "$POPULI_SETUP_MADE/${LAYER_MARKER}" ] &&
  find "$POPULI_SETUP_MADE/lib" -name __pycache__ -prune -o ! -type d -cnewer "$POPULI_SETUP_FILE" -print 2>/dev/null | read -r _
then POPULI_SETUP_MADE=$POPULI_SETUP_MADE/.populi-setup; : > "$POPULI_SETUP_MADE"
else POPULI_SETUP_MADE=; fi
# After a power cut, an installer would take its empty files for installed packages.
sync -f "$POPULI_SETUP_FOLDER" 2>/dev/null || sync 2>/dev/null
{ echo "$POPULI_SETUP_STATE"; ls -A "$POPULI_SETUP_FOLDER"; [ -z "$POPULI_SETUP_MADE" ] || printf '%s\\n' "$POPULI_SETUP_MADE"; } > "$POPULI_SETUP_FILE"
sync "$POPULI_SETUP_FILE" 2>/dev/null
# File times have steps of up to 10 ms, and tell the files of the setup from those of the command.
sleep 0.02 2>/dev/null
unset POPULI_SETUP POPULI_SETUP_MADE POPULI_SETUP_AUTOMATIC POPULI_SETUP_NO_GPUS POPULI_SETUP_REPEAT POPULI_SETUP_FOLDER POPULI_SETUP_STATE POPULI_SETUP_FILE
`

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
  { run, when, gpus, isAutomatic }: NonNullable<UploadedFolder['setup']>,
  copies: readonly string[] = [],
  isDue = false,
): Command {
  const command = withOwnCondaEnvironments(given, folder, run)
  const imageId = command.env['POPULI_IMAGE_ID']
  const hash = createHash('sha256')
    .update(run)
    .update(imageId === undefined ? '' : `container ${imageId}`)
  for (const path of when) hash.update(`\0${path}\0`).update(contentIn(folder, path))
  const state = hash.digest('hex')
  // Check that the setup's files still exist: between commands, the copy keeps only machine-specific and uploaded files.
  const [last, ...made] = readSetupRecord(folder)
  const isWhole = last === state && made.every((name) => statOf(resolve(folder, name)) !== undefined)
  if (!isDue && isWhole && !isReplaced(folder, made, when) && readMarker(folder) !== '') return command
  markLatestSetup(folder, copies, state)
  if (last !== '') writeFileSync(ensureSetupFile(folder), '')
  // A setup that has changed its container records this state instead, and therefore never counts as done.
  const repeatState = createHash('sha256').update(state).digest('hex')
  const isUpdate = isState(last) && ![state, repeatState, FAILED_STATE].includes(last)
  const { aliases, script } = carryVariables(command.env, 'POPULI_SETUP_')
  const env = {
    ...command.env,
    ...aliases,
    POPULI_SETUP: run,
    ...(isAutomatic && { POPULI_SETUP_AUTOMATIC: isUpdate ? 'update' : 'install' }),
    ...(gpus === false && { POPULI_SETUP_NO_GPUS: '1' }),
    POPULI_SETUP_FOLDER: folder,
    POPULI_SETUP_STATE: last === repeatState ? repeatState : state,
    ...(imageId !== undefined && last !== repeatState && { POPULI_SETUP_REPEAT: repeatState }),
    POPULI_SETUP_FILE: setupFileOf(folder),
  }
  return { ...command, argv: ['/bin/sh', '-c', `${SCRIPT}${script}exec "$@"`, 'sh', ...command.argv], env }
}

export const hasSetupEnded = (folder: string): boolean => isState(readSetupRecord(folder)[0])

const isState = (line: string): boolean => /^\w{64}$/.test(line)

/** @returns the state of the last setup, and the names that it has made. */
function readSetupRecord(folder: string): [string, ...string[]] {
  const text = contentIn(dirname(folder), basename(setupFileOf(folder))).toString()
  const [state = '', ...made] = text.trimEnd().split('\n')
  return [state, ...made]
}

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

/** This file has the state of the copy's last setup. Another setup empties it. */
const markerFileOf = (copy: string): string => join(dirname(copy), STATE_FOLDER_NAME, 'setup-claim')

const readMarker = (copy: string): string | undefined =>
  tryOrUndefined(() => readFileSync(markerFileOf(copy), 'utf8'))

/**
 * Setups of one folder may install to the same places outside it. So one that begins outdates each different one, whether it succeeds or
 * not. If two overlap, neither counts.
 */
function markLatestSetup(folder: string, copies: readonly string[], state: string): void {
  const rivals = copies.filter((copy) => copy !== folder && readMarker(copy) !== state)
  for (const copy of rivals.filter((one) => readMarker(one) !== '')) {
    try {
      writeFileSync(markerFileOf(copy), '', { flush: true })
    } catch (thrown) {
      // The copy may have been evicted.
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') throw thrown
    }
  }
  const overlaps = rivals.some((copy) => readSetupRecord(copy)[0] === SETUP_RUNNING_MARKER)
  mkdirSync(dirname(markerFileOf(folder)), { recursive: true })
  writeFileSync(markerFileOf(folder), overlaps ? '' : state)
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
