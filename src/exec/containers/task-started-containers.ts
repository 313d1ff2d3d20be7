/**
 * Tracks containers that a command starts with `docker run` or `podman run`, which would otherwise outlive it. Wrapper scripts named
 * `docker` and `podman` come first in its `PATH`. They label the container and record how to reach the engine.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../base/index.ts'
import { ENGINE_NAMES, type EngineCliRunner, findProgramOnPath } from './engine.ts'
import { EXECUTION_CONTAINER_LABEL, listFolderOrEmpty } from './places.ts'

export const engineWrappersFolder = (directory: string): string => join(directory, 'bin')
const stateFolder = (directory: string): string => join(directory, 'started')

/** A container label that records which subcommand made the container: `run` or `create`. */
const VERB_LABEL = 'populi.verb'
/** The terminator of a wrapper script's record. If it is missing, the wrapper was interrupted before it called the engine. */
const RECORD_END = 'end'
const ROUNDS_MAX = 4

/** Environment variables that select the engine's daemon or storage. */
const ENGINE_VARIABLES =
  'HOME XDG_RUNTIME_DIR XDG_CONFIG_HOME XDG_DATA_HOME DOCKER_HOST DOCKER_CONTEXT DOCKER_CONFIG DOCKER_TLS_VERIFY DOCKER_CERT_PATH CONTAINER_HOST CONTAINER_CONNECTION CONTAINERS_CONF CONTAINERS_STORAGE_CONF'
/** The engines' global options that take a value (from their `--help`). The wrapper skips them to find the subcommand. */
const WITH_VALUE =
  '-H|--host|-c|--context|--config|-l|--log-level|--tlscacert|--tlscert|--tlskey|--connection|--url|--identity|--root|--runroot|--runtime|--runtime-flag|--storage-driver|--storage-opt|--cgroup-manager|--conmon|--events-backend|--hooks-dir|--module|--tmpdir|--volumepath|--imagestore|--ssh|--network-cmd-path'

/** The wrapper script for an engine. It seeks the real binary only later in `PATH`, because a node nested in a task has wrappers too. */
const wrapperScript = (name: string, owner: string): string => `#!/bin/sh
# Written by populi: a container that a task starts ends with the task.
here=\${0%/*} real=
rest=:$PATH: && rest=\${rest##*":$here:"}
while [ -n "$rest" ] && [ -z "$real" ]; do
  file=\${rest%%:*}/${name} rest=\${rest#*:}
  if [ -f "$file" ] && [ -x "$file" ]; then real=$file; fi
done
[ -n "$real" ] || { echo '${name}: command not found' >&2; exit 127; }
[ "\${POPULI_EXECUTION_OWNER-}" = ${owner} ] && [ -n "\${POPULI_EXECUTION_ID-}" ] || exec "$real" "$@"

options=0 at=0 verb= skip=
for word do
  at=$((at + 1))
  if [ -n "$skip" ]; then skip= options=$at; continue; fi
  case $word in
    ${WITH_VALUE}) skip=1 ;;
    -*) options=$at ;;
    container) ;;
    run | create) verb=$word; break ;;
    *) break ;;
  esac
done
[ -n "$verb" ] || exec "$real" "$@"

# Calls $1 with the engine, the options before the verb, and $2.
with_options() {
  call=$1 last=$2 n=0 && shift 2
  for word do shift; n=$((n + 1)); [ $n -gt $options ] || set -- "$@" "$word"; done
  $call "$real" "$@" "$last"
}
write() {
  for variable in ${ENGINE_VARIABLES}; do
    eval "[ -z \\"\\\${$variable+x}\\" ] || set -- \\"$variable=\\$$variable\\" \\"\\$@\\""
  done
  printf '%s\\0' "$@"
}
records=\${here%/*}/started/$POPULI_EXECUTION_ID
record=$records/${name}-$(with_options write ${RECORD_END} "$@" | cksum | tr ' ' -)
# An engine that is out of reach starts nothing, and could not confirm an end either.
if [ ! -s "$record" ] && with_options command version "$@" </dev/null >/dev/null 2>&1; then
  mkdir -p "$records" && with_options write ${RECORD_END} "$@" >"$record" || exit 125
fi
# The engine starts such a container again after a power cut, and the node then needs the record to stop it.
case " $*" in *' --restart'*) sync "$record" "$records" "\${records%/*}" "\${here%/*}" 2>/dev/null ;; esac

on_host() {
  for start in '' -v --volume= "\${1%%source=*}source=" "\${1%%src=*}src="; do
    case $1 in "$start$POPULI_FOLDER" | "$start$POPULI_FOLDER"[/:,]*) printf %s "$start$POPULI_FOLDER_ON_HOST\${1#"$start$POPULI_FOLDER"}"; return ;; esac
  done
  case $1 in .:* | ./*) printf %s "$(on_host "$PWD/")$1" ;; *) printf %s "$1" ;; esac
}

n=0 last=
for word do
  shift
  n=$((n + 1))
  # The engine is outside of the task's mounts, so the source of a volume needs the real path of the copy.
  if [ -n "\${POPULI_FOLDER_ON_HOST-}" ]; then case $last/$word in
    -v/* | --volume/* | --mount/* | */-v* | */--volume=* | */--mount=*) word=$(on_host "$word") ;;
  esac; fi
  last=$word
  set -- "$@" "$word"
  [ $n -ne $at ] || set -- "$@" "--label=${EXECUTION_CONTAINER_LABEL}=${owner}-$POPULI_EXECUTION_ID" "--label=${VERB_LABEL}=$verb" \\
    --env=POPULI_EXECUTION_ID --env=POPULI_EXECUTION_OWNER
done
exec "$real" "$@"
`

/** Writes wrappers only for installed engines, so that `command -v docker` stays accurate. @returns whether any is installed. */
export function writeEngineWrapperScripts(directory: string, owner: string, env: NodeJS.ProcessEnv): boolean {
  const folder = engineWrappersFolder(directory)
  // Write no wrappers if their folder's path contains a colon, because such a folder cannot be put on `PATH`.
  const installed = ENGINE_NAMES.filter(
    (name) => !folder.includes(':') && findProgramOnPath(env, name) !== undefined,
  )
  for (const name of ENGINE_NAMES) {
    const [path, script] = [join(folder, name), wrapperScript(name, owner)]
    if (!installed.includes(name)) rmSync(path, { force: true })
    else if (!existsSync(path) || readFileSync(path, 'utf8') !== script) {
      mkdirSync(folder, { recursive: true })
      writeFileSync(`${path}.new`, script, { mode: 0o755 })
      renameSync(`${path}.new`, path)
    }
  }
  return installed.length > 0
}

/** Tracks and stops the containers that this node's commands start with `docker run` or `podman run`. */
export class TaskStartedContainers {
  private readonly folder: string
  private readonly owner: string
  private readonly call: EngineCliRunner

  constructor(directory: string, owner: string, call: EngineCliRunner) {
    this.folder = stateFolder(directory)
    this.owner = owner
    this.call = call
  }

  get executions(): readonly string[] {
    return listFolderOrEmpty(this.folder)
  }

  has(executionId: string): boolean {
    return existsSync(join(this.folder, executionId))
  }

  /** @returns whether every engine has confirmed that none of the execution's containers is running. */
  async stop(executionId: string): Promise<boolean> {
    const folder = join(this.folder, executionId)
    const ends = listFolderOrEmpty(folder).map(async (file) => {
      const words = readFileSync(join(folder, file), 'utf8').split('\0').slice(0, -1)
      const isDocker = file.startsWith('docker')
      if (words.pop() === RECORD_END) return this.stopAt(['env', ...words], executionId, isDocker)
      // A power cut may have erased the record. The default engine is only a guess, so its failure blocks nothing.
      if (words.every((word) => word === ''))
        await this.stopAt(['env', isDocker ? 'docker' : 'podman'], executionId, isDocker)
      return true
    })
    return (await Promise.all(ends)).every(Boolean)
  }

  /** Stops an execution's containers and deletes their records. Call only after all its processes have exited, so that none can start another. */
  async end(executionId: string): Promise<boolean> {
    try {
      if (!(await this.stop(executionId))) return false
      rmSync(join(this.folder, executionId), { recursive: true, force: true })
      return true
    } catch {
      return false
    }
  }

  /** Stops an execution's containers on one engine. Where possible they are kept, as after `docker stop`, because the user may want their files. */
  private async stopAt(
    engine: readonly [string, ...string[]],
    executionId: string,
    isDocker: boolean,
  ): Promise<boolean> {
    const ask = (...words: readonly string[]): ReturnType<EngineCliRunner> =>
      this.call([...engine, ...words], LIMITS.engineEndMsMax)
    const format = `--format={{.Id}} {{.State.Status}} {{.HostConfig.AutoRemove}} {{index .Config.Labels "${VERB_LABEL}"}} {{.HostConfig.RestartPolicy.Name}}`
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const listed = await ask(
        'ps',
        '--all',
        '--quiet',
        `--filter=label=${EXECUTION_CONTAINER_LABEL}=${this.owner}-${executionId}`,
      )
      if (!listed.isOk) return false
      const ids = listed.stdout.split('\n').filter(Boolean)
      if (ids.length === 0) return true
      const states = await ask('container', 'inspect', format, ...ids)
      const { remove, stop } = endsOf(states.stdout, isDocker)
      if (states.isOk && remove.length + stop.length === 0) return true
      // Clear the restart policy, or the Docker daemon would start the container again when the daemon restarts.
      if (stop.length > 0 && isDocker) await ask('update', '--restart=no', ...stop)
      if (stop.length > 0) await ask('stop', '-t', '0', ...stop)
      if (remove.length > 0) await ask('rm', '--force', ...(isDocker ? [] : ['--time=0']), ...remove)
    }
    return false
  }
}

/**
 * Decides which containers to stop and which to remove. Those that could still start are removed: a pending `run`, and podman containers
 * with a restart policy, which older versions cannot change.
 */
function endsOf(
  states: string,
  isDocker: boolean,
): { readonly remove: readonly string[]; readonly stop: readonly string[] } {
  const ends = { remove: [] as string[], stop: [] as string[] }
  for (const [id = '', status = '', autoRemove, verb, restart = ''] of states
    .split('\n')
    .filter(Boolean)
    .map((line) => line.split(' '))) {
    const isUnstarted = ['created', 'configured', 'initialized'].includes(status)
    if (isUnstarted && verb === 'create') continue
    if (['removing', 'dead'].includes(status)) continue
    const restarts = !isDocker && !['', 'no'].includes(restart)
    if (isUnstarted || restarts || autoRemove === 'true') ends.remove.push(id)
    else if (!['exited', 'stopped'].includes(status)) ends.stop.push(id)
  }
  return ends
}
