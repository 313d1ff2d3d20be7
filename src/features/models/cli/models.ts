import type { Command } from 'commander'
import { invalidInput, toCodedError } from '../../../base/index.ts'
import { onOffKind, parseValueOrThrow } from '../../../base/values/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { MODELS_CALLS } from '../spec.ts'
import { addModelCopyCommands } from './copy.ts'
import { renderModelChoice, renderModels } from './render.ts'

/** The exit code when turning the proxy or sharing on or off did not take effect. */
const EXIT_WITHOUT_EFFECT = 1
const KEPT =
  'The choice is kept in populi.toml. The node follows at once, and reads its other settings for models again. Open requests go on, unless what they use is switched off.'

export function addModels(cli: Cli, program: Command): void {
  const command = addCommand(cli, program, 'models', {
    group: 'access',
    summary: 'list the language models of the mesh, and the proxy URL',
    description:
      'With the name of a model, the command says where a request would go, and why. docs/guides/models.md explains the model proxy.',
    examples: ['populi models', 'populi models qwen3:14b', 'populi models on', 'populi models share on'],
    run: async (_, [model]) =>
      cli.answer(await cli.clientOf(MODELS_CALLS).models({ model }), (view) =>
        (model === undefined ? renderModels : renderModelChoice)(view, cli.display),
      ),
  }).argument('[model]', 'name of a model, or MODEL@NODE')
  for (const [word, verb] of [
    ['on', 'start'],
    ['off', 'stop'],
  ] as const)
    addCommand(cli, command, word, {
      summary: `${verb} the model proxy on this machine`,
      description: KEPT,
      examples: [`populi models ${word}`],
      run: () => change(cli, 'enabled', word === 'on'),
    })
  addCommand(cli, command, 'share', {
    summary: 'let your other machines use the models of this one, or end that',
    description: KEPT,
    examples: ['populi models share on'],
    run: (_, [word]) => change(cli, 'share', parseValueOrThrow(onOffKind, 'argument', word)),
  }).argument('<on|off>', 'whether the other machines may send requests')
  addModelCopyCommands(cli, command)
}

async function change(cli: Cli, name: 'enabled' | 'share', on: boolean): Promise<void> {
  const view = await cli.clientOf(MODELS_CALLS).models({ [name]: on })
  const overruled =
    view[name] === on
      ? []
      : [
          `the node was started with a flag or variable that overrides \`models.${name}\`; start it again without that`,
        ]
  if (view[name] !== on || (name === 'enabled' && on && view.urls.length === 0))
    cli.exitCode = EXIT_WITHOUT_EFFECT
  await cli.answer({ ...view, warnings: [...view.warnings, ...overruled] }, (shown) =>
    renderModels(shown, cli.display),
  )
}

/** Returns false if there is no model proxy. `populi explain` then reports the argument as an invalid task id. */
export async function explainModel(cli: Cli, model: string): Promise<boolean> {
  const view = await cli
    .clientOf(MODELS_CALLS)
    .models({ model })
    .catch((thrown: unknown) => {
      const { code, message } = toCodedError(thrown)
      if (code !== 'models.unknown') return undefined
      const accepts = `the id of a task or the name of a model, but ${message}`
      throw invalidInput('task id', model, accepts)
    })
  if (view !== undefined) await cli.answer(view, () => renderModelChoice(view, cli.display))
  return view !== undefined
}
