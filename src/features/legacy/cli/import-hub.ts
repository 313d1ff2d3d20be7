import type { Command } from 'commander'
import { LIMITS, unixMs } from '../../../base/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { renderTable } from '../../../cli/render/index.ts'
import { toJson } from '../../../node/control/index.ts'
import { LEGACY_CALLS, type LegacyHubImportItem } from '../spec.ts'

const NAMES: Readonly<Record<LegacyHubImportItem['kind'], string>> = {
  message: 'messages',
  lease: 'leases',
  token: 'used tokens',
  quarantine: 'quarantines',
}

/** The number of items per request. Each item needs a Raft commit, and the request must finish well within `controlSilenceMsMax`. */
const BATCH_ITEMS_MAX = 50
/** The size limit of a batch: half the request limit, because one item may be as large as the rest of the batch. */
const BATCH_BYTES_MAX = LIMITS.controlRequestBytesMax / 2

interface Row {
  readonly what: string
  readonly count: number
  readonly outcome: string
}

export function addImportHub(cli: Cli, program: Command): void {
  addCommand<{ apply?: boolean; source: string }>(cli, program, 'import-hub', {
    group: 'data',
    summary: 'import the data of a former hub from its JSON files',
    description:
      'Without --apply the command only shows what it would import. Nothing is imported twice, so you can repeat the command, for example after an interruption. Stop the hub first.',
    examples: ['populi import-hub ~/.vox/cache/populi', 'populi import-hub ~/.vox/cache/populi --apply'],
    run: async ({ apply = false, source }, [folder = '']) => {
      const { readLegacyHubFiles } = await import('../node/hub-files.ts')
      const { items, leftOut } = await readLegacyHubFiles(folder, unixMs(cli.io.now()))
      const rows: Row[] = []
      for (const batch of batches(items)) {
        const outcomes = await cli.clientOf(LEGACY_CALLS).importHub({ source, isTrial: !apply, items: batch })
        for (const [at, { kind }] of batch.entries()) count(rows, NAMES[kind], outcomes[at] ?? 'not answered')
      }
      for (const { what, count: number, why } of leftOut)
        rows.push({ what, count: number, outcome: `left: ${why}` })
      await cli.answer({ folder, source, isTrial: !apply, rows }, () => render(cli, rows, apply))
    },
  })
    .argument('<folder>', 'folder with a2a-store.json and the other files of the hub')
    .option('--apply', 'import the data; without this option nothing is changed')
    .option('--source <name>', 'name of the hub, if there was more than one', 'hub')
}

function* batches(items: readonly LegacyHubImportItem[]): Generator<readonly LegacyHubImportItem[]> {
  let batch: LegacyHubImportItem[] = []
  let bytes = 0
  for (const item of items) {
    const size = Buffer.byteLength(toJson(item))
    if (batch.length === BATCH_ITEMS_MAX || (batch.length > 0 && bytes + size > BATCH_BYTES_MAX)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(item)
    bytes += size
  }
  if (batch.length > 0) yield batch
}

function count(rows: Row[], what: string, outcome: string): void {
  const at = rows.findIndex((row) => row.what === what && row.outcome === outcome)
  const row = rows[at]
  if (row === undefined) rows.push({ what, count: 1, outcome })
  else rows[at] = { ...row, count: row.count + 1 }
}

function render(cli: Cli, rows: readonly Row[], isApplied: boolean): string {
  if (rows.length === 0) return 'The files of the hub contain no data.\n'
  const outcomes: Readonly<Record<string, string>> = {
    taken: isApplied ? 'imported' : 'would be imported',
    known: 'already imported',
  }
  const table = renderTable(
    [
      { title: 'COUNT', align: 'right', cell: (row: Row) => row.count },
      { title: 'WHAT', cell: (row) => row.what },
      {
        title: 'OUTCOME',
        cell: (row) => outcomes[row.outcome] ?? row.outcome.replace(/^left: /, 'not imported: '),
      },
    ],
    rows,
    cli.display,
  )
  return isApplied ? table : `${table}Nothing was changed. To import the data, add --apply.\n`
}
