/** Every command that a message, a help text or the manual tells a person to type has to exist with its options. */

import { CommanderError } from 'commander'
import { expect, it } from 'vitest'
import { buildProgram, typedCommandName } from '../../src/cli/cli.ts'
import { Cli } from '../../src/cli/command.ts'
import { flattenCommandTree, metadataByCommand } from '../../src/cli/help/command-text.ts'
import { FEATURES } from '../../src/features/index.ts'
import { repositoryFiles } from './repository.ts'

const cli = new Cli({ stdout: {}, stderr: {} } as never, { version: '' } as never, FEATURES)
/** Stands for any word that the program fills in, or that the reader has to. */
const ANY = '§'

/** Sentences in template strings that begin with the name of the program, the legacy server's command, forms of usage, and patterns. */
const NO_COMMAND =
  /^(must be|needs Node|on § needs|scope mismatch|serve$|<command>|help COMMAND)|\[flags\]|\[\^$/

/** The hints of errors and reasons. Other texts may name a command or an option without its arguments. */
const REGISTRY = /^src\/base\/(error-registry|errors-of|reasons)/
/** Where a registry speaks about a command, and does not tell the reader to type it. */
const MENTION = /the same `populi expel`|`populi backup` was given|`populi cp` reaches/

/** Commands in backticks, and those at the end of a sentence such as `To end this, run: populi …`. */
function commandsIn(text: string): readonly string[] {
  const plain = text.replace(/\$\{(?:[^{}]|\{[^{}]*\})*\}|\{\w+\}|…/g, ANY).replaceAll('\\`', '`')
  return [...plain.matchAll(/`populi ([^`\n]+)`|(?:type|run|again|that): populi ([^`'"\n]+)/g)].flatMap(
    ([, quoted, bare]) => (quoted ?? bare ?? '').split(/(?:;| &&) populi /),
  )
}

/** Parses `words` with the real command line, without its actions and its checks of values. */
async function parse(words: readonly string[]): Promise<CommanderError | undefined> {
  const program = buildProgram(cli, () => undefined, false, typedCommandName(words))
  for (const command of flattenCommandTree(program)) {
    if (metadataByCommand.has(command)) command.action(() => undefined)
    for (const one of [...command.options, ...command.registeredArguments]) delete one.parseArg
  }
  try {
    await program.parseAsync(words, { from: 'user' })
    return undefined
  } catch (thrown) {
    if (!(thrown instanceof CommanderError)) throw thrown
    return /^commander\.(help|version)/.test(thrown.code) ? undefined : thrown
  }
}

/** @param mayBePartial whether the text may name a command or an option without its arguments. */
async function flawOf(line: string, mayBePartial = false): Promise<string | undefined> {
  if (NO_COMMAND.test(line)) return undefined
  const words = line
    .replace(/'[^']*'|"[^"]*"/g, ANY)
    .replace(/ [|>&#].*|[[\]]|^help\b/g, '')
    .split(' ')
    .filter((word) => word !== '')
  const error = await parse(words)
  if (error === undefined || /unknown \w+ '[^']*§/.test(error.message)) return undefined
  if (mayBePartial && /missing/i.test(error.code)) return undefined
  // A placeholder can also stand for no word at all.
  if (error.code === 'commander.excessArguments' && words.includes(ANY))
    return flawOf(words.toSpliced(words.lastIndexOf(ANY), 1).join(' '), mayBePartial)
  return error.message
}

it.each([
  ['`populi schedule adopt {name} --yes`', undefined],
  ['`populi schedule adobt x`', "unknown command 'adobt'"],
  ['To end this, run: populi reactions unmute --all', "unknown option '--all'"],
  ['`populi lend on attic`', 'too many arguments'],
  ['`populi logs -f`', "missing required argument 'id'"],
  ['`populi logs {taskId} --tail`', 'argument missing'],
  ['`populi schedule add NAME -- COMMAND`', "required option '--cron"],
])('%s: %s', async (text, flaw) =>
  expect(await Promise.all(commandsIn(text).map((line) => flawOf(line)))).toEqual([
    flaw && expect.stringContaining(flaw),
  ]),
)

it('every command in the sources, the installers and the manual parses', async () => {
  const found = repositoryFiles()
    .filter(({ path }) => /^(src\/|bootstrap\/release\/|README|docs\/(?!decisions))/.test(path))
    .flatMap(({ path, text }) =>
      text.split('\n').flatMap((row) => {
        const isProse = !path.startsWith('src/') || /^\s*(\/?\*|\/\/)/.test(row) || MENTION.test(row)
        return commandsIn(row).map((line) => ({
          path,
          line,
          mayBePartial: isProse || (!REGISTRY.test(path) && /^[a-z -]+$/.test(line)),
        }))
      }),
    )
  expect(found.length).toBeGreaterThan(1000)
  const flaws: string[] = []
  for (const [same] of Map.groupBy(found, ({ line, mayBePartial }) => `${mayBePartial} ${line}`).values()) {
    const flaw = same && (await flawOf(same.line, same.mayBePartial))
    if (flaw) flaws.push(`${same?.path}: populi ${same?.line}: ${flaw}`)
  }
  expect(flaws).toEqual([])
}, 60_000)
