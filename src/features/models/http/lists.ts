/** The routes that the model proxy answers itself, from the models of all machines. */
import { CodedError } from '../../../base/index.ts'
import { modelKey } from './call.ts'
import type { ServerModel } from './server-kinds.ts'

export interface ListedModel extends Pick<ServerModel, 'name' | 'entry' | 'running' | 'ollamaVersion'> {
  readonly node: string
}

type List = (models: readonly ListedModel[]) => unknown

const ONE_MODEL = '/v1/models/'

const LISTS: Readonly<Record<string, List>> = {
  '/v1/models': (models) => ({ object: 'list', data: distinct(models).map(openAiEntry) }),
  '/api/tags': (models) => ({
    models: distinct(models.filter(isFromOllama)).map(({ name, entry }) => ({ ...entry, name, model: name })),
  }),
  '/api/ps': (models) => ({
    models: distinct(models.filter(({ running }) => running !== undefined)).map(({ name, running }) => ({
      ...running,
      name,
      model: name,
    })),
  }),
  // Clients decide by the version what they may ask, so the oldest server counts.
  '/api/version': (models) => ({
    version:
      models
        .flatMap(({ ollamaVersion }) => ollamaVersion ?? [])
        .sort((one, other) => one.localeCompare(other, 'en', { numeric: true }))[0] ?? '0.0.0',
  }),
}

/** The function that answers `GET path`. llama-server answers `/models` too. */
export function listAt(asked: string): List | undefined {
  const path = asked === '/models' ? '/v1/models' : asked
  return Object.hasOwn(LISTS, path) ? LISTS[path] : undefined
}

/** The name in `/v1/models/NAME`. */
export const oneModelAt = (path: string): string | undefined =>
  path.startsWith(ONE_MODEL)
    ? process.getBuiltinModule('node:querystring').unescape(path.slice(ONE_MODEL.length))
    : undefined

/** More names would hide the rest of the error. */
const NAMES_SHOWN = 20

export function unknownModel(model: string, models: readonly ListedModel[]): CodedError {
  const names = distinct(models).map(({ name }) => name)
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : ''
  return new CodedError('models.unknown', {
    model,
    known: names.slice(0, NAMES_SHOWN).join(', ') + more || 'none',
  })
}

const isFromOllama = ({ ollamaVersion }: ListedModel): boolean => ollamaVersion !== undefined

const distinct = (models: readonly ListedModel[]): readonly ListedModel[] =>
  [...Map.groupBy(models, ({ name }) => modelKey(name)).values()].flatMap(([first]) => first ?? [])

export const openAiEntry = (model: ListedModel): object => ({
  created: 0,
  ...(isFromOllama(model) ? {} : model.entry),
  ...{ id: model.name, object: 'model', owned_by: model.node },
})
