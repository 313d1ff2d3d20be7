import { createHash } from 'node:crypto'
import { realpathSync } from 'node:fs'
import { type ExecutionId, isNodeSecretVariable } from '../base/index.ts'
import { readFolderInodeId, readProcessVariables } from '../os/index.ts'
import { isSessionVariable } from './session-variables.ts'

/**
 * Marks in the environment. A process inherits them, whatever session or group it moves to and whichever process adopts
 * it. The mark of an execution finds processes that escaped from its group. The owner's mark is also in the guardian's
 * environment, and so in that of a child between fork and exec. It finds everything that a node has ever started, even
 * when the node and its guardian both died before a command was recorded.
 */
export const MARKER_VARIABLE_PREFIX = 'POPULI_EXECUTION_'
const EXECUTION_ID = `${MARKER_VARIABLE_PREFIX}ID`
/** The prefix of the `NAME=value` environment entry that marks a process as part of an execution. */
export const EXECUTION_MARKER_PREFIX = `${EXECUTION_ID}=`
const EXECUTION_OWNER = `${MARKER_VARIABLE_PREFIX}OWNER`

/** Service manager variables that commands must not inherit. With them, a command could impersonate the service or take its sockets. */
const SERVICE_VARIABLES = [
  'NOTIFY_SOCKET',
  'WATCHDOG_PID',
  'WATCHDOG_USEC',
  'LISTEN_PID',
  'LISTEN_FDS',
  'LISTEN_FDNAMES',
]

/** malloc settings that the `populi` shebang line sets for the node only. */
const ALLOCATOR_SETTINGS = ['MALLOC_MMAP_THRESHOLD_=1048576', 'MALLOC_TRIM_THRESHOLD_=131072']

/** Computes the id that marks all processes started by this node. It is a hash of `directory`'s path and identity; the folder must exist. */
export function computeOwnerId(directory: string): string {
  const folder = `${realpathSync(directory)}\0${readFolderInodeId(directory)}`
  return createHash('sha256').update(folder).digest('hex').slice(0, 32)
}

export function buildOwnerEnvMarker(owner: string): string {
  return `${EXECUTION_OWNER}=${owner}`
}

export function buildExecutionEnvMarker(executionId: ExecutionId): string {
  return `${EXECUTION_MARKER_PREFIX}${executionId}`
}

/**
 * Python's `setproctitle`, which vLLM and other programs use, writes the title over the environment of the process,
 * including the marks. With this variable set it leaves the environment alone.
 */
const KEEP_ENVIRONMENT = { SPT_NOENV: '1' }

/** Derives the environment of the guardian from the node's. Commands inherit it. */
export function guardianEnvironment(node: NodeJS.ProcessEnv, owner: string): NodeJS.ProcessEnv {
  const kept = Object.entries(node).filter(
    ([name, value]) =>
      !isNodeSecretVariable(name) &&
      !isSessionVariable(name) &&
      !SERVICE_VARIABLES.includes(name) &&
      !ALLOCATOR_SETTINGS.includes(`${name}=${value}`),
  )
  return { ...Object.fromEntries(kept), ...KEEP_ENVIRONMENT, [EXECUTION_OWNER]: owner }
}

/** The marker variables, which a command gets even if it inherits no environment. */
export function buildMarkerVariables(
  owner: string,
  executionId: ExecutionId,
): Readonly<Record<string, string>> {
  return { ...KEEP_ENVIRONMENT, [EXECUTION_ID]: executionId, [EXECUTION_OWNER]: owner }
}

/** Reads the node's owner id from the environment. Valid only in a guardian process. */
export const readGuardianOwnerId = (): string => process.env[EXECUTION_OWNER] ?? ''

export function executionOfProcess(pid: number): string | undefined {
  return readProcessVariables(pid, EXECUTION_MARKER_PREFIX)?.[0]?.slice(EXECUTION_MARKER_PREFIX.length)
}

/** Builds a command's environment from the guardian's. The marker variables come last, so that `extra` cannot override them. */
export function commandEnvironment(
  guardian: NodeJS.ProcessEnv,
  extra: NodeJS.ProcessEnv,
  executionId: ExecutionId,
  isIsolated = false,
): NodeJS.ProcessEnv {
  return {
    ...(isIsolated ? KEEP_ENVIRONMENT : guardian),
    ...extra,
    [EXECUTION_ID]: executionId,
    [EXECUTION_OWNER]: guardian[EXECUTION_OWNER],
  }
}
