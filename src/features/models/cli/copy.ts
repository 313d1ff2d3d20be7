import type { Command } from 'commander'
import { formatSize, invalidInput, LIMITS, unreachable } from '../../../base/index.ts'
import { addCommand, type Cli, TransferProgressLine } from '../../../cli/index.ts'
import { createColourizer, printable } from '../../../cli/render/index.ts'
import { toJson } from '../../../node/control/index.ts'
import { type CopyModelNotice, type CopyModelRequest, MODELS_CALLS } from '../spec.ts'
import { renderModelCopies } from './render.ts'

export function addModelCopyCommands(cli: Cli, models: Command): void {
  addCommand<{ replace?: boolean }>(cli, models, 'copy', {
    summary: "copy a model into another machine's ollama",
    description:
      'The model comes from the ollama of this machine, or of one that shares its models. Only files that the target lacks are sent. If the connection breaks, the copy continues when it is back. After Ctrl-C, the same command begins the unfinished file again. Another machine must lend itself to receive a model (`populi lend on`).',
    examples: ['populi models copy qwen3:14b attic', 'populi models copy qwen3:14b@desk attic --replace'],
    run: (options, [model = '', to = '']) => copy(cli, { model, to, replaces: options.replace === true }),
  })
    .argument('<model>', 'name of a model; MODEL@NODE names the source')
    .argument('<node>', 'the machine that gets it')
    .option('--replace', 'replace a different model of this name on that machine')
  addCommand(cli, models, 'copies', {
    summary: 'list the running copies of models',
    examples: ['populi models copies'],
    run: async () =>
      cli.answer(await cli.clientOf(MODELS_CALLS).modelCopies({}), (view) =>
        renderModelCopies(view, cli.display),
      ),
  })
  addCommand(cli, models, 'cancel', {
    summary: 'cancel the copy of a model, wherever it was started',
    examples: ['populi models cancel qwen3:14b attic'],
    run: async (_, [model = '', to = '']) =>
      cli.answer(
        await cli.clientOf(MODELS_CALLS).modelCopies({ cancel: { model, to } }),
        () => `The copy of ${printable(model)} to ${printable(to)} is cancelled.\n`,
      ),
  })
    .argument('<model>', 'name of a model')
    .argument('<node>', 'the machine that is receiving it')
}

async function copy(cli: Cli, request: CopyModelRequest): Promise<void> {
  const { length } = request.model
  if (length === 0 || length > LIMITS.modelNameCharsMax)
    throw invalidInput('model', request.model, 'a name that `populi models` lists')
  const line = new TransferProgressLine(cli.io)
  const say = async (text: string, colour: 'green' | 'yellow'): Promise<void> => {
    await line.clear()
    await cli.say(`${createColourizer(cli.io, cli.io.stderr)(colour, 'populi:')} ${printable(text)}\n`)
  }
  const tell = async (notice: CopyModelNotice): Promise<void> => {
    if (cli.json) return cli.io.stdout.write(`${toJson(notice)}\n`)
    switch (notice.type) {
      case 'progress': {
        const { blobs } = notice
        const sum = (field: 'bytes' | 'bytesTotal'): number =>
          blobs.reduce((all, blob) => all + blob[field], 0)
        const files = blobs.filter(({ bytes, bytesTotal }) => bytes === bytesTotal).length
        if (files === blobs.length)
          return line.replace(`ollama on ${printable(request.to)} imports the model`)
        const moved = { files, filesTotal: blobs.length, bytes: sum('bytes'), bytesTotal: sum('bytesTotal') }
        return line.show({ way: 'out', ...moved }, printable(request.to))
      }
      case 'waiting':
        return say(`${notice.node} cannot be reached; the copy continues when it is back`, 'yellow')
      case 'copied': {
        const { model, from, to, bytes, isUnchanged, differs } = notice
        if (isUnchanged) return say(`${to} already has ${model}`, 'green')
        const sent = bytes === 0 ? `${to} had its weights already` : formatSize(bytes)
        await say(`${model} was copied from ${from} to ${to} (${sent})`, 'green')
        if (differs.length === 0) return
        const parts = differs.join(', ')
        return say(
          `ollama on ${to} has changed these parts while importing it: ${parts}; compare the versions of ollama`,
          'yellow',
        )
      }
      default:
        return unreachable(notice)
    }
  }
  try {
    await cli.clientOf(MODELS_CALLS).copyModel(request, tell, cli.untilEnd)
  } finally {
    await line.clear()
  }
}
