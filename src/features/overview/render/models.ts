/** Describes the models of the mesh, each with the machines that have it. */

import { formatSize } from '../../../base/index.ts'
import type { ColouredSpan } from '../../../cli/render/index.ts'
import type { ModelsView, ModelView } from '../../models/spec.ts'
import { formatCountWithNoun } from './overview.ts'

export interface ModelsSummary {
  readonly models: readonly {
    readonly name: string
    /** The model's size and the kinds of server that offer it, as display text. */
    readonly about: string
    /** One status per machine, such as `attic: loaded, 2 requests`. */
    readonly machines: readonly ColouredSpan[]
  }[]
  /** Hints and warnings to show below the model list. */
  readonly notices: readonly string[]
}

export function modelsSummary({ enabled, share, urls, models, warnings }: ModelsView): ModelsSummary {
  const none =
    enabled || share
      ? 'No models were found. Start a server such as ollama, and run `populi models share on` on its machine.'
      : 'The model proxy of this machine is off. `populi models on` starts it, and finds the models of all machines.'
  return {
    models: [...Map.groupBy(models, ({ name }) => name)].map(([name, places]) => {
      const bytes = places.find(({ sizeBytes }) => sizeBytes !== undefined)?.sizeBytes
      const servers = new Set(places.map(({ server }) => server))
      const about = [...(bytes === undefined ? [] : [formatSize(bytes)]), ...servers].join(', ')
      return { name, about, machines: places.map(placeSpan) }
    }),
    notices: [
      ...(models.length === 0 ? [none] : []),
      ...urls.map((url) => `Programs reach the models at \`${url}/v1\`.`),
      ...warnings,
    ],
  }
}

function placeSpan({ node, state, why, hasFailed, openRequests }: ModelView): ColouredSpan {
  if (why !== undefined || hasFailed) return ['yellow', `${node}: ${why ?? 'failed a moment ago'}`]
  const requests = openRequests === 0 ? '' : `, ${formatCountWithNoun(openRequests, 'request')}`
  return [state === 'loaded' ? 'green' : 'dim', `${node}: ${state.replace('_', ' ')}${requests}`]
}
