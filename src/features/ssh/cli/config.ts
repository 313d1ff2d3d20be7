/**
 * The configuration of ssh. The lines in `~/.ssh/config` are plain enough for paramiko, which knows neither `Include` nor `%n`. For
 * OpenSSH they include a file of the data directory, which looks up the account of a host just before ssh needs it.
 */
import { fstatSync, mkdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { homedir, userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { CodedError, describeFileError, quoteForShell, tryOrUndefined } from '../../../base/index.ts'
import { type Cli, canPromptUser, confirmWithUser, findRelaunchCommand } from '../../../cli/index.ts'
import { replaceFileSync } from '../../../os/index.ts'
import { ensureKey, HOST_SUFFIX, identityFileOf, knownHostsFileOf } from './keys.ts'

const BEGIN = '# BEGIN populi ssh --config'
const END = '# END populi ssh --config'
const MACHINE_MARK = '# machine'

/** Another machine names its account, which goes into a configuration file. */
export const isAccount = (name: string | undefined): name is string => /^\w[\w.@-]*$/.test(name ?? '')

const literal = (text: string): string => text.replaceAll('%', '%%')
/** Versions of OpenSSH differ in what they expand in an `Include`, and `?` matches such a character in all of them. */
const asPattern = (path: string): string => path.replace(/[%$*[\\"]/g, '?')
const accountsOf = (dataDir: string): string => join(dataDir, 'ssh', 'accounts')
const buildCommand = (dataDir: string): string =>
  literal(quoteForShell([...findRelaunchCommand().argv, '--data-dir', dataDir, 'ssh']))

export async function listOptions({ dataDir }: Cli): Promise<readonly string[]> {
  await ensureKey(dataDir, 'identity')
  return [
    // `%n` keeps the capitals of a task's name.
    `ProxyCommand ${buildCommand(dataDir)} --stdio '%r@%n' '%r@%h'`,
    `IdentityFile ${JSON.stringify(literal(identityFileOf(dataDir)))}`,
    `UserKnownHostsFile ${JSON.stringify(knownHostsFileOf(literal(dataDir), '%h'))}`,
    ...['IdentitiesOnly yes', 'StrictHostKeyChecking yes', 'UpdateHostKeys no', 'Port 22'],
    // The mesh has its own encryption, so these are the fastest. OpenSSH 10.1 warns of this key exchange if the server chooses it.
    ...['KexAlgorithms curve25519-sha256', 'Ciphers ^aes128-gcm@openssh.com'],
  ]
}

/** Stores the account of a host where the included file finds it. */
export function saveAccount(
  dataDir: string,
  name: string,
  account: string | undefined,
  isMachine: boolean,
): void {
  const host = name.toLowerCase() + HOST_SUFFIX
  const text = `${isMachine ? MACHINE_MARK : '# task'}\nMatch originalhost ${host}\n  User ${account}\n`
  writeIfChanged(join(accountsOf(dataDir), host), isAccount(account) ? text : '')
}

/** A task can be on another machine each time. A machine is looked up once, and each connection to it renews its account. */
function buildLookup(dataDir: string): string {
  const isKnown = `grep -qs '${MACHINE_MARK}' ${literal(quoteForShell([accountsOf(dataDir)]))}/'%n'`
  const lookUp = `${isKnown} || ${buildCommand(dataDir)} --save-account '%n'`
  // `Match` has no escapes, and a bad line would stop ssh for every host.
  const match = /["\\]/.test(lookUp) ? '' : `Match originalhost *${HOST_SUFFIX} exec "${lookUp}"\n`
  return `${match}Match all\nInclude "${asPattern(accountsOf(dataDir))}/*${HOST_SUFFIX}"\n`
}

/** The accounts in these lines are for clients without `Include`. There a task gets the one that most other machines have. */
async function buildConfig(cli: Cli): Promise<string> {
  const machines = (await cli.client.nodes()).filter(({ account }) => isAccount(account))
  const workers = machines.filter(({ remoteExecute, self }) => remoteExecute && !self)
  const [most] = [...Map.groupBy(workers, ({ account }) => account).values()].sort(
    (one, other) => other.length - one.length,
  )
  const lookup = join(cli.dataDir, 'ssh', 'config')
  writeIfChanged(lookup, buildLookup(cli.dataDir))
  const blocks = [
    [`Host *${HOST_SUFFIX}`, `Include "${asPattern(lookup)}"`],
    ...machines.map(({ nodeId, account }) => [`Host ${nodeId}${HOST_SUFFIX}`, `User ${account}`]),
    [
      `Host *${HOST_SUFFIX}`,
      `User ${most?.[0]?.account ?? userInfo().username}`,
      ...(await listOptions(cli)),
    ],
  ]
  return blocks.map((lines) => `${lines.join('\n  ')}\n`).join('')
}

/** Prints the lines, and offers a person to save them. They are never appended to `~/.ssh/config`, where they would lose against earlier ones. */
export async function configureSsh(cli: Cli): Promise<void> {
  const lines = await buildConfig(cli)
  const path = join(cli.io.env['HOME'] ?? homedir(), '.ssh', 'config')
  if (cli.json || !isStandardOutput(path)) {
    await cli.answer({ config: `\n${lines}` }, ({ config }) => config)
    if (!cli.io.stdout.isTerminal || !canPromptUser(cli)) return
    const isWanted = await confirmWithUser(cli, '\n', `Put these lines at the top of ${path}?`, path)
    cli.exitCode = 0
    if (!isWanted) return
  }
  const file = tryOrUndefined(() => realpathSync(path)) ?? path
  writeIfChanged(file, (text) => {
    // `Host *` lets the options that were at the top of the file apply to every host again.
    const block = toByteString(`${BEGIN}\n${lines}Host *\n${END}\n`)
    const earlier = new RegExp(`^${BEGIN}\r?\n.*?^${END}\r?\n`, 'ms')
    return earlier.test(text) ? text.replace(earlier, () => block) : block + text
  })
  if (cli.io.stdout.isTerminal)
    await cli.tell(`${path} now has NAME${HOST_SUFFIX} for each machine and running task`)
}

function isStandardOutput(path: string): boolean {
  const [file, output] = [tryOrUndefined(() => statSync(path)), fstatSync(1)]
  return file?.ino === output.ino && file.dev === output.dev
}

/** ssh reads bytes, so the user's own lines are kept in whatever encoding they have. */
const toByteString = (text: string): string => Buffer.from(text).toString('latin1')

/** ssh refuses a file that others may write. @throws CodedError `ssh.config_not_written` */
function writeIfChanged(path: string, content: string | ((earlier: string) => string)): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    const earlier = statSync(path, { throwIfNoEntry: false }) && readFileSync(path, 'latin1')
    const text = typeof content === 'string' ? toByteString(content) : content(earlier ?? '')
    if (text !== earlier) replaceFileSync(path, Buffer.from(text, 'latin1'), 0o600)
  } catch (cause) {
    throw new CodedError('ssh.config_not_written', { path, reason: describeFileError(cause) }, { cause })
  }
}
