/** The interface between a service manager and its machine, and the checks that all service managers share. */
import { readFile } from 'node:fs/promises'
import { CodedError, isErrorWithCode, quoteForShell } from '../../base/index.ts'
import type { Client, UPGRADE_CALLS } from '../../node/control/index.ts'
import type { RelaunchCommand } from './program.ts'

interface Ended {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export interface ServiceHost {
  readonly uid: number
  readonly env: Readonly<Record<string, string | undefined>>
  /** The folder for this account's unit files. */
  readonly unitFolder: string
  /** Runs a program. Never rejects. */
  call(argv: readonly string[]): Promise<Ended>
  pause(ms: number): Promise<void>
  connect(dataDir: string): Pick<Client<typeof UPGRADE_CALLS>, 'status'>
  program(): RelaunchCommand
  /** Reads the settings that the unit depends on. @throws CodedError `store.absent`, `config.…` */
  settings(dataDir: string): Promise<{ readonly witness: boolean; readonly stopGraceMs: number }>
}

export function errorIfUnderSudo({ uid, env }: ServiceHost): CodedError | undefined {
  const user = env['SUDO_USER'] || 'root'
  if (uid !== 0 || user === 'root') return undefined
  return new CodedError('service.under_sudo', { user, command: 'populi service install' })
}

/** The pid of the node running in `dataDir`; `undefined` if none is running. */
export async function readNodePid(host: ServiceHost, dataDir: string): Promise<number | undefined> {
  try {
    return (await host.connect(dataDir).status()).pid
  } catch (thrown) {
    if (isErrorWithCode(thrown, 'node.not_running')) return undefined
    throw thrown
  }
}

/** @throws CodedError `service.command_failed` */
export async function runServiceCommand(
  host: ServiceHost,
  argv: readonly string[],
  shown = argv,
): Promise<void> {
  const { code, stderr } = await host.call(argv)
  if (code === 0) return
  const reason = stderr.trim() || `exit code ${code}`
  throw new CodedError('service.command_failed', { command: quoteForShell(shown), reason })
}

/** The installed systemd unit or launchd property list. */
export interface ServiceFile {
  readonly text: string
  readonly dataDir: string
}

/** Reads the installed unit file or plist; `undefined` if it is missing or was not written by populi. */
export async function readServiceFile(
  path: string,
  findDataDir: (text: string) => string | undefined,
): Promise<ServiceFile | undefined> {
  const text = await readFile(path, 'utf8').catch(() => '')
  const dataDir = findDataDir(text)
  return dataDir === undefined ? undefined : { text, dataDir }
}
