import { spawnSync } from 'node:child_process'
import { type Command, Option } from 'commander'
import { CodedError, invalidInput } from '../../../base/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { configureSsh, isAccount, listOptions } from './config.ts'
import { locateHost, serveConnection } from './connection.ts'
import { HOST_SUFFIX } from './keys.ts'

/** A word of ssh's options whose last letter takes the next word as its value. */
const TAKES_NEXT = /^-[^BbcDEeFIiJLlmOoPpQRSWw-]*[BbcDEeFIiJLlmOoPpQRSWw]$/

interface SshOptions {
  readonly config?: boolean
  readonly stdio?: boolean
  readonly saveAccount?: boolean
}

export function addSsh(cli: Cli, program: Command): void {
  addCommand<SshOptions>(cli, program, 'ssh', {
    group: 'access',
    summary: 'use OpenSSH with a machine or a running task, without keys',
    description:
      'Takes the options of ssh, and a machine or the name of a running task as the host. With a task, the session has its folder, variables and GPUs. The machine must lend itself (`populi lend on`) and have `sshd` installed, which need not run. After --config, NAME.populi is a host for every tool.',
    examples: ['populi ssh attic', "rsync -a -e 'populi ssh' photos attic:", 'populi ssh --config'],
    run: async ({ config, stdio, saveAccount }, typed) => {
      if (config) return await configureSsh(cli)
      // paramiko leaves `%n` as it is, and the next word has the host again.
      const words = stdio ? typed.filter((word) => !word.endsWith('@%n')) : typed
      const at = words.findIndex(
        (word, place) => !word.startsWith('-') && !TAKES_NEXT.test(words[place - 1] ?? ''),
      )
      const [, user, name] = /^(?:(.+)@)?(\w[\w.-]*?)(?:\.populi)?$/.exec(words[at] ?? '') ?? []
      // The connection that follows reports any error.
      if (saveAccount) return void (name && (await locateHost(cli, name).catch(() => undefined)))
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
    .option('--config', 'print the lines for ~/.ssh/config, and offer to save them there')
    .option('--stdio', 'be the ProxyCommand of ssh for USER@HOST')
    .addOption(
      new Option('--save-account', 'look up the account of HOST for ssh, which calls this itself').hideHelp(),
    )
    .allowUnknownOption()
    .passThroughOptions()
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
  const own = [...(await listOptions(cli)), ...(!user && isAccount(account) ? [`User ${account}`] : [])]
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
