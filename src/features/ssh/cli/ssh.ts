import { spawnSync } from 'node:child_process'
import { userInfo } from 'node:os'
import type { Command } from 'commander'
import { CodedError, invalidInput, quoteForShell } from '../../../base/index.ts'
import { addCommand, type Cli, findRelaunchCommand } from '../../../cli/index.ts'
import { locateHost, serveConnection } from './connection.ts'
import { ensureKey, HOST_SUFFIX, identityFileOf, knownHostsFileOf } from './keys.ts'

/** A word of ssh's options whose last letter takes the next word as its value. */
const TAKES_NEXT = /^-[^BbcDEeFIiJLlmOoPpQRSWw-]*[BbcDEeFIiJLlmOoPpQRSWw]$/
/** Another machine names its account, which goes into a configuration file. */
const ACCOUNT = /^\w[\w.@-]*$/

export function addSsh(cli: Cli, program: Command): void {
  addCommand<{ readonly config?: boolean; readonly stdio?: boolean }>(cli, program, 'ssh', {
    group: 'access',
    summary: 'use OpenSSH with a machine or a running task, without keys',
    description:
      'Takes the options of ssh, and a machine or the name of a running task as the host. With a task, the session has its folder, variables and GPUs. The machine must lend itself (`populi lend on`) and have `sshd` installed, which need not run. With the lines of --config in ~/.ssh/config, NAME.populi is a host for every tool.',
    examples: [
      'populi ssh attic',
      "rsync -a -e 'populi ssh' photos attic:",
      'populi ssh --config >> ~/.ssh/config',
    ],
    run: async ({ config, stdio }, words) => {
      if (config) return await printConfig(cli)
      const at = words.findIndex(
        (word, place) => !word.startsWith('-') && !TAKES_NEXT.test(words[place - 1] ?? ''),
      )
      const [, user, name] = /^(?:(.+)@)?(\w[\w.-]*?)(?:\.populi)?$/.exec(words[at] ?? '') ?? []
      if (name === undefined)
        throw invalidInput(
          'host',
          words[at] ?? '',
          'a machine, or the name or id of a task, as in `populi ssh attic`',
        )
      if (stdio) cli.exitCode = await serveConnection(cli, user ?? '', name)
      else await runSsh(cli, words.slice(0, at), user, name, words.slice(at + 1))
    },
  })
    .argument('[words...]', "ssh's options, the host, and a command")
    .option('--config', 'print the lines for ~/.ssh/config')
    .option('--stdio', 'be the ProxyCommand of ssh for USER@HOST')
    .allowUnknownOption()
    .passThroughOptions()
}

async function listOptions({ dataDir }: Cli): Promise<readonly string[]> {
  await ensureKey(dataDir, 'identity')
  const literal = (text: string): string => text.replaceAll('%', '%%')
  const populi = quoteForShell([...findRelaunchCommand().argv, '--data-dir', dataDir])
  return [
    `ProxyCommand ${literal(populi)} ssh --stdio '%r@%n'`,
    `IdentityFile ${JSON.stringify(literal(identityFileOf(dataDir)))}`,
    `UserKnownHostsFile ${JSON.stringify(knownHostsFileOf(literal(dataDir), '%h'))}`,
    ...['IdentitiesOnly yes', 'StrictHostKeyChecking yes', 'UpdateHostKeys no', 'Port 22'],
    // The mesh has its own encryption, so these are the fastest. OpenSSH 10.1 warns of this key exchange if the server chooses it.
    ...['KexAlgorithms curve25519-sha256', 'Ciphers ^aes128-gcm@openssh.com'],
  ]
}

async function runSsh(
  cli: Cli,
  before: readonly string[],
  user: string | undefined,
  name: string,
  after: readonly string[],
): Promise<void> {
  const { account } = await locateHost(cli, name)
  // In ssh the first value of an option wins, so those of the user come first.
  const own = [
    ...(await listOptions(cli)),
    ...(!user && account && ACCOUNT.test(account) ? [`User ${account}`] : []),
  ]
  const host = `${user ? `${user}@` : ''}${name}${HOST_SUFFIX}`
  const args = [
    ...before.filter((word) => word !== '--'),
    ...own.flatMap((one) => ['-o', one]),
    host,
    ...after,
  ]
  const ssh = spawnSync('sh', ['-c', 'command -v ssh'], { encoding: 'utf8', env: cli.io.env }).stdout.trim()
  if (ssh === '') throw new CodedError('ssh.no_client')
  cli.io.exec(ssh, args)
}

/** A task can be on any machine, so it gets the account that most of them have. */
async function printConfig(cli: Cli): Promise<void> {
  const machines = (await cli.client.nodes()).flatMap(({ nodeId, account = '', remoteExecute }) =>
    ACCOUNT.test(account) ? { nodeId, account, remoteExecute } : [],
  )
  const [most] = [
    ...Map.groupBy(
      machines.filter(({ remoteExecute }) => remoteExecute),
      ({ account }) => account,
    ).values(),
  ].sort((one, other) => other.length - one.length)
  const blocks = [
    ...machines.map(({ nodeId, account }) => [`Host ${nodeId}${HOST_SUFFIX}`, `User ${account}`]),
    [
      `Host *${HOST_SUFFIX}`,
      `User ${most?.[0]?.account ?? userInfo().username}`,
      ...(await listOptions(cli)),
    ],
  ]
  const config = `\n${blocks.map((lines) => `${lines.join('\n  ')}\n`).join('')}`
  await cli.answer({ config }, () => config)
}
