import type { Command } from 'commander'
import { CodedError, LIMITS, notice } from '../../../base/index.ts'
import {
  addCommand,
  addParentCommand,
  type Cli,
  type CompletionSource,
  promptWithoutEcho,
} from '../../../cli/index.ts'
import { ago, renderTable } from '../../../cli/render/index.ts'
import { parseSecretName } from '../../../node/task-options/index.ts'
import { SECRET_CALLS, type StoredSecretView } from '../spec.ts'

const storedNames: CompletionSource = async (clientOf) =>
  (await clientOf(SECRET_CALLS).secrets()).map(({ name }) => name)

export function addSecret(cli: Cli, program: Command): void {
  const group = addParentCommand(program, 'secret', 'tasks', 'keep tokens on this machine for `--secret`')
  addCommand(cli, group, 'set', {
    summary: 'store a value under a name, or replace it',
    description:
      'Asks for the value without showing it, or reads it from standard input. The value is stored encrypted on this machine, and is not part of a backup. `--secret NAME` gives it to a command as the variable NAME.',
    examples: ['populi secret set HF_TOKEN', 'pass show wandb | populi secret set WANDB_API_KEY'],
    run: async (_, [typed = '', ...more]) => {
      if (more.length > 0 || typed.includes('=')) throw new CodedError('secret.value_in_argument')
      const name = parseSecretName('name of a secret', typed)
      const node = cli.clientOf(SECRET_CALLS)
      const view = await node.setSecret({ name, value: await readValue(cli, name) })
      await cli.answer(view, () => `${name} is stored; \`--secret ${name}\` gives it to a command.\n`)
      await warnAboutOldCopies(cli, name)
    },
  })
    .argument('<name>', 'name of the variable')
    // Extra arguments are rejected in `run`, because Commander's own error would print a secret value passed after the name.
    .allowExcessArguments()
  addCommand(cli, group, 'list', {
    summary: 'list the names of the secrets of this machine',
    guessedAs: { ls: () => [] },
    examples: ['populi secret list'],
    run: async () => cli.answer(await cli.clientOf(SECRET_CALLS).secrets(), (all) => renderSecrets(cli, all)),
  })
  addCommand(cli, group, 'remove', {
    summary: 'destroy a secret',
    guessedAs: { rm: (args) => args },
    description: 'Commands that run keep the value. Tasks that need it for a later start fail.',
    examples: ['populi secret remove HF_TOKEN'],
    values: { name: storedNames },
    run: async (_, [typed = '']) => {
      const name = parseSecretName('name of a secret', typed)
      await cli.clientOf(SECRET_CALLS).removeSecret({ name })
      await cli.answer({ name, removed: true }, () => `${name} was removed.\n`)
      await warnAboutOldCopies(cli, name)
    },
  }).argument('<name>', 'name of the secret')
}

/** Repeats the node's warnings about keepers that did not get the change. */
async function warnAboutOldCopies(cli: Cli, name: string): Promise<void> {
  const { warnings = [] } = await cli.client.status()
  const own = warnings.filter((text) => text.includes(`the secret ${name};`))
  await cli.notices.print(own.flatMap((cause) => notice('secret.old_copy', { cause })))
}

function renderSecrets(cli: Cli, secrets: readonly StoredSecretView[]): string {
  if (secrets.length === 0) return 'This machine has no secrets; `populi secret set NAME` stores one.\n'
  return renderTable<StoredSecretView>(
    [
      { title: 'NAME', cell: ({ name }) => name },
      { title: 'SET', cell: ({ setUnixMs }) => ago(cli.io.now() - setUnixMs) },
    ],
    secrets,
    cli.display,
  )
}

/** @throws CodedError `secret.value_invalid`, `input.not_text`, `operation.cancelled` */
async function readValue(cli: Cli, name: string): Promise<string> {
  const refusal = (flaw: string): CodedError => new CodedError('secret.value_invalid', { name, flaw })
  const max = LIMITS.secretsBytesMax
  const tooLong = (): CodedError => refusal(`is longer than ${max} bytes`)
  const value = cli.io.isStdinTerminal
    ? await promptWithoutEcho(cli, [`Value of ${name}: `], max, tooLong, () =>
        refusal('has several lines'),
      ).then(([typed = '']) => typed.trim())
    : await piped(cli, max, tooLong)
  if (value === '') throw refusal('is empty')
  return value
}

/** Reads a secret from stdin. A single line loses its trailing newline (as added by `echo`); multi-line text, such as a key, is kept as is. */
async function piped({ io }: Cli, max: number, tooLong: () => CodedError): Promise<string> {
  const { decodeText } = await import('../../../node/text-files/index.ts')
  let bytes = Buffer.alloc(0)
  for await (const chunk of io.stdin) {
    bytes = Buffer.concat([bytes, chunk])
    if (bytes.length > max) throw tooLong()
  }
  const text = decodeText('standard input', bytes)
  return /^([^\r\n]*)[\r\n]*$/.exec(text)?.[1] ?? text
}
