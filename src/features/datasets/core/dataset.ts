/** A data set as a task names it. */

import { checkLimit, invalidInput, LIMITS, listDatasetOptions, type Resources } from '../../../base/index.ts'

export interface Dataset {
  /** The machine that has the original. It is empty for this one, until the node has completed the request. */
  readonly source: string
  /** Absolute, or below the home folder of the source. */
  readonly path: string
  /** Its path in the task's folder. */
  readonly name: string
}

export const formatDataset = ({ source, path, name }: Dataset): string => `${source}:${path}:${name}`

/** @throws CodedError `input.invalid`, `limit.exceeded` */
export function listDatasets(resources: Resources | undefined): Dataset[] {
  const texts = listDatasetOptions(resources)
  checkLimit('the number of data sets of a task', texts.length, LIMITS.taskDatasetsMax)
  return texts.map((text) => {
    const [, source = '', path = '', name = ''] = /^([^:]*):([^\0]+):([^:\0]+)$/.exec(text) ?? []
    if (name.split('/').some((part) => ['', '.', '..'].includes(part)))
      throw invalidInput('--dataset', text, 'SOURCE:PATH:NAME, with a name inside the folder of the task')
    return { source, path, name }
  })
}

export function withDatasets<
  Request extends { readonly demand?: { readonly resources?: Resources | undefined } | undefined },
>(request: Request, datasets: readonly Dataset[]): Request {
  const resources = { ...request.demand?.resources, datasets: datasets.map(formatDataset) }
  return { ...request, demand: { ...request.demand, resources } }
}
