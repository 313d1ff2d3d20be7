import { posix } from 'node:path'
import type { Command } from 'commander'
import {
  type CodedError,
  fromWarnings,
  invalidInput,
  notice,
  toCodedError,
  unreachable,
} from '../../../base/index.ts'
import {
  absolutePath,
  addCommand,
  type Cli,
  type CliIo,
  findMachineOrTask,
  TransferProgressLine,
  VERBOSE_OPTION,
  wakePlaces,
} from '../../../cli/index.ts'
import { createColourizer, formatCopySummary, printable } from '../../../cli/render/index.ts'
import { type TaskUse, toJson } from '../../../node/control/index.ts'
import { type CopyNotice, type CopyRequestView, FILES_CALLS, namesFolderContents } from '../spec.ts'

type End = CopyRequestView['from']

export function addCp(cli: Cli, program: Command): void {
  addCommand(cli, program, 'cp', {
    group: 'access',
    summary: 'copy files and folders between machines and tasks',
    values: { source: 'files', target: 'files' },
    description:
      'Relative paths on another machine begin in its home folder, and those of a task where its command runs. A target that is a folder gets the copy into it, and with a source such as `data/.` only what is in that. Only what differs from the target is sent. If the connection breaks, the copy continues when it is back; after Ctrl-C, the same command continues it. The other machine must lend itself (`populi lend on`).',
    examples: [
      'populi cp attic:models/llama.gguf .',
      'populi cp data nas:',
      'populi cp attic:runs/7 nas:backup/',
      'populi cp 4711:runs/loss.csv .',
    ],
    run: async (_, paths) => {
      const sources = paths.slice(0, -1).map((typed) => sourceOf(cli.io, typed))
      const target = paths.at(-1) ?? ''
      if (target === '' || target === '-') throw invalidInput('target', target, 'a path, such as . or attic:')
      const to = endOf(cli.io, target)
      const needsSlash = sources.length !== 1 && !/(^|\/)$/.test(to.path)
      const [into, ...from] = await Promise.all([
        locate(cli, needsSlash ? { ...to, path: `${to.path}/` } : to, 'own'),
        ...sources.map((source) => locate(cli, source, 'read')),
      ])
      await wakePlaces(
        cli,
        [into, ...from].flatMap(({ place }) => place ?? []),
      )
      await copyAll(
        cli,
        from.map(({ end }) => end),
        into.end,
      )
    },
  })
    .argument('<source>', 'a path here, NODE:PATH or TASK:PATH; a name with a colon here is written ./a:b')
    .argument(
      '<target...>',
      'the same; `attic:` is the home folder of attic. With more paths, the last one is a folder that gets all others',
    )
    .option(...VERBOSE_OPTION)
    .option('-r, --recursive', 'accepted like that of `cp`: folders are always copied with what is in them')
}

/** Puts the id of a task in the place of its name. */
async function locate<Typed extends End>(cli: Cli, end: Typed, use: TaskUse) {
  const place = end.node === undefined ? undefined : await findMachineOrTask(cli, end.node, use)
  return { end: { ...end, node: place?.word }, place }
}

/** `isDot`: typed as `.` or `..`, which mean the folder itself, although `cp -r` copies what is in it. */
type Source = End & { readonly isDot: boolean }

function sourceOf(io: Pick<CliIo, 'cwd'>, typed: string): Source {
  const { node, path } = endOf(io, typed)
  const isDot = /^(\.|(.*\/)?\.\.)\/*$/.test(node === undefined ? typed : path)
  const dot = node === undefined && namesFolderContents(typed) ? '.' : ''
  if (path !== '') return { node, path: path + dot, isDot }
  throw invalidInput('source', typed, 'a file or folder, such as attic:notes.txt; attic:~ is the home folder')
}

/** Copies each source in turn. As with `cp`, a missing source is reported but the remaining ones are still copied. */
async function copyAll(cli: Cli, sources: readonly Source[], to: End): Promise<void> {
  for (const [name, same] of Map.groupBy(sources, ({ path }) => posix.basename(path)))
    if (same.length > 1 && name !== '.')
      throw invalidInput('source', name, 'different names, because one copy would replace the other')
  let missing: CodedError | undefined
  for (const from of sources) {
    try {
      await copy(cli, from, to)
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (error.code !== 'files.absent') throw thrown
      if (missing !== undefined) await cli.tell(missing.message)
      missing = error
    }
  }
  if (missing !== undefined) throw missing
}

/** Parses a local path or `NODE:PATH`. A leading `C:\` is a drive, not a node. */
function endOf(io: Pick<CliIo, 'cwd'>, typed: string): End {
  const [, node, path = ''] = /^([^/:]+):(.*)$/s.exec(typed) ?? []
  if (node !== undefined && !/^[a-z]:\\/i.test(typed)) return { node, path }
  if (typed === '') return { node: undefined, path: '' }
  // A trailing `/`, `.` or `..` means "copy into this folder". `resolve` strips it, so a slash is appended for the node.
  const isContainer = /(^|\/)\.{0,2}$/.test(typed)
  return { node: undefined, path: `${absolutePath(io, typed)}${isContainer ? '/' : ''}` }
}

/** Whether the copy of `.` has become a folder in the target, where `cp -r` would not make one. */
const isNested = ({ isDot }: Source, to: End, place: string): boolean =>
  isDot && (to.path.endsWith('/') || posix.basename(place) !== posix.basename(to.path))

async function copy(cli: Cli, from: Source, to: End): Promise<void> {
  const line = new TransferProgressLine(cli.io)
  const begunMs = cli.io.now()
  const here = to.node === undefined ? 'receives' : from.node === undefined ? 'sends' : undefined
  const say = (text: string, colour: 'green' | 'yellow'): Promise<void> =>
    cli.say(`${createColourizer(cli.io, cli.io.stderr)(colour, 'populi:')} ${text}\n`)
  const tell = async (event: CopyNotice): Promise<void> => {
    if (cli.json) return cli.io.stdout.write(`${toJson(event)}\n`)
    if (event.type === 'progress')
      return line.show(
        { way: here === 'receives' ? 'home' : 'out', ...event },
        here === 'receives' ? from.node : to.node,
      )
    await line.clear()
    switch (event.type) {
      case 'waiting':
        if (event.missingPath) return say(`the copy waits, because ${printable(event.missingPath)}`, 'yellow')
        return say(`${event.node} cannot be reached; the copy continues when it is back`, 'yellow')
      case 'copied':
        await cli.notices.print([
          ...notice('files.not_uploaded', {
            cause: '',
            paths: event.skipped,
            advice: 'they are neither files, folders nor links to one',
          }),
          ...fromWarnings(event),
          ...notice('files.copied_as_folder', {
            path: isNested(from, to, event.path) ? event.path : undefined,
            advice: 'end the source with `/.`',
          }),
        ])
        return say(formatCopySummary(event, here, cli.io.now() - begunMs), 'green')
      default:
        return unreachable(event)
    }
  }
  try {
    await cli
      .clientOf(FILES_CALLS)
      .copy({ from: { node: from.node, path: from.path }, to }, tell, cli.untilEnd)
  } finally {
    await line.clear()
  }
}
