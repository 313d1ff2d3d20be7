/** A whole feature in one file, as docs/ARCHITECTURE.md describes it: a call, a request between peers, a setting, a command and a task option. */
import { z } from 'zod'
import { defineSetting, textKind } from '../../../src/base/values/index.ts'
import { addCommand } from '../../../src/cli/index.ts'
import { defineFeature } from '../../../src/features/feature.ts'
import { readFeatureSettings } from '../../../src/node/config/index.ts'
import { defineCall } from '../../../src/node/control/index.ts'
import type { FeatureParts, Host } from '../../../src/node/index.ts'
import { peerRequest } from '../../../src/node/peers/index.ts'
import { ALL, SUBMITTING_ROLES } from '../../../src/node/roles/index.ts'

const SETTINGS = {
  greeting: defineSetting({
    key: 'greet.word',
    env: ['POPULI_GREET_WORD'],
    flag: 'greet-word',
    kind: textKind('a word'),
    default: 'hello',
    doc: 'The word with which this machine answers.',
  }),
}

export const GREET_CALLS = {
  greet: defineCall({
    route: 'POST /v1/greet',
    roles: SUBMITTING_ROLES,
    input: z.object({ node: z.string() }),
    output: z.string(),
    audit: ({ node }) => ({ action: 'greet.send', subject: node }),
  }),
}

const GREET = peerRequest('greet.send', { roles: ALL, input: z.string(), output: z.string() })

function create({ node, registry, config, identity }: Host): FeatureParts<typeof GREET_CALLS> {
  node.rpc.handle(GREET, (name) => `${readFeatureSettings(config, SETTINGS).greeting}, ${name}`)
  return {
    handlers: {
      greet: (asked) => node.rpc.request(registry.find(asked.node).peer, GREET, identity.nodeId, 60_000),
    },
    steps: ({ command }) => {
      const name = command?.env?.['GREETED']
      if (name === undefined) return []
      const { greeting } = readFeatureSettings(config, SETTINGS)
      return [{ phase: 'launch', start: () => ({ env: { GREETING: `${greeting}, ${name}` } }) }]
    },
  }
}

export const greetFeature = defineFeature({
  name: 'greet',
  calls: GREET_CALLS,
  settings: SETTINGS,
  taskOptions: [
    {
      flag: '--greet <name>',
      help: 'put a greeting for this name into $GREETING',
      field: 'env.GREETED',
      tool: { type: 'text', help: 'whom $GREETING greets' },
    },
  ],
  load: async () => ({ create }),
  commands: {
    greet: (cli, program) => {
      const text = { group: 'inspect', summary: 'greet a machine', examples: ['populi greet attic'] } as const
      addCommand(cli, program, 'greet', {
        ...text,
        run: async (_, [node = '']) =>
          cli.answer(await cli.clientOf(GREET_CALLS).greet({ node }), (answer) => `${answer}\n`),
      }).argument('<node>', 'the machine')
    },
  },
})
