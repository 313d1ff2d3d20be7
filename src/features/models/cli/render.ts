import { formatSize } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { type Column, printable, renderTable } from '../../../cli/render/index.ts'
import type { ModelCopiesView, ModelsView, ModelView } from '../spec.ts'

type Display = Cli['display']

const STATES: Readonly<Record<string, string>> = { on_disk: 'on disk', stopped: 'starts when asked for' }

const COLUMNS: readonly Column<ModelView>[] = [
  { title: 'MODEL', cell: ({ name }) => name },
  { title: 'ON', cell: ({ node }) => node },
  { title: 'SERVER', cell: ({ server }) => server },
  {
    title: 'SIZE',
    align: 'right',
    cell: ({ sizeBytes }) => (sizeBytes === undefined ? undefined : formatSize(sizeBytes)),
  },
  {
    title: 'STATE',
    cell: stateOf,
    colour: ({ why, hasFailed }) => (why !== undefined || hasFailed ? 'yellow' : undefined),
  },
]

const requests = (count: number): string => `${count} ${count === 1 ? 'request' : 'requests'}`

function stateOf({ why, state, detail, openRequests, fitsGpu, hasFailed }: ModelView): string {
  if (why === undefined && state === 'stopped' && detail !== undefined) return detail
  const parts = [
    [STATES[state] ?? state, detail ?? []].flat().join(' '),
    openRequests > 0 && requests(openRequests),
    !fitsGpu && 'no GPU for it',
    hasFailed && 'failed a moment ago',
  ]
  return why ?? parts.filter((part) => part !== false).join(', ')
}

export function renderModels(view: ModelsView, display: Display): string {
  const { enabled, share, urls, models } = view
  const none =
    enabled || share
      ? 'No models were found. Start a server such as ollama, and run `populi models share on` on its machine.\n\n'
      : ''
  return (
    (models.length === 0 ? none : `${renderTable(COLUMNS, models, display)}\n`) +
    lines([
      ...urls.map((url) => `Programs reach the models at ${url}/v1 (OpenAI) and ${url} (ollama).`),
      ...(enabled ? [] : ['The model proxy of this machine is off. To start it, use `populi models on`.']),
      share
        ? 'Your other machines may use the model servers of this one.'
        : 'This machine does not share its model servers. To change this, use `populi models share on`.',
      ...notices(view),
    ])
  )
}

/** Renders where a request for one model would go, and lists the model's servers in order of preference. */
export function renderModelChoice(view: ModelsView, display: Display): string {
  const chosen = view.models.find(({ reasons }) => reasons.length === 0)
  const awaited = view.models.find(({ mayWait }) => mayWait)
  const otherwise =
    awaited === undefined ? 'fails, because no server can take it' : `waits for ${awaited.node}`
  const outcome =
    chosen === undefined
      ? otherwise
      : `goes to ${chosen.server.replace(/^other\b/, 'the server')} on ${chosen.node}`
  // The table gets no width limit, so that the reasons in the last column are not truncated.
  return (
    lines([`A request ${outcome}.`, '']) +
    renderTable(COLUMNS, view.models, { ...display, width: undefined }) +
    lines(notices(view))
  )
}

const COPY_COLUMNS: readonly Column<ModelCopiesView['copies'][number]>[] = [
  { title: 'MODEL', cell: ({ model }) => model },
  { title: 'FROM', cell: ({ from }) => from },
  { title: 'TO', cell: ({ to }) => to },
  { title: 'SENT', cell: ({ bytes, bytesTotal }) => `${formatSize(bytes)} of ${formatSize(bytesTotal)}` },
  { title: 'STATE', cell: ({ isWaiting, from }) => (isWaiting ? `waiting for ${from}` : 'running') },
]

export const renderModelCopies = ({ copies, warnings }: ModelCopiesView, display: Display): string =>
  (copies.length === 0 ? 'No running copy was found.\n' : renderTable(COPY_COLUMNS, copies, display)) +
  lines(warnings.map((warning) => `warning: ${warning}`))

const notices = ({ waiting, warnings }: ModelsView): readonly string[] => [
  ...(waiting === 0 ? [] : [`${requests(waiting)} ${waiting === 1 ? 'waits' : 'wait'} for a server.`]),
  ...warnings.map((warning) => `warning: ${warning}`),
]

const lines = (all: readonly string[]): string => all.map((line) => `${printable(line)}\n`).join('')
