import type { Command } from 'commander'
import { LIMITS } from '../../base/index.ts'
import type { RebuildReport, StoreReport } from '../../store/index.ts'
import { addCommand, addParentCommand, type Cli } from '../command.ts'
import { renderFields } from '../render/table.ts'

/** The exit code for damaged data, as in `ERRORS`. */
const DAMAGED = 6

import { formatPopuliCommand } from '../setup/introduction.ts'

export function addStoreCommand(cli: Cli, program: Command): void {
  const store = addParentCommand(program, 'store', 'data', 'check or repair the data of a stopped node')
  addCommand(cli, store, 'check', {
    summary: 'read the whole store of a stopped node and list all damage',
    description: 'The command changes nothing. Its exit code is 6 when something is damaged.',
    examples: ['populi store check'],
    run: async () => {
      const report = await cli.deps.checkStore(cli.dataDir)
      if (report.damage.length > 0) cli.exitCode = DAMAGED
      await cli.answer(report, () => renderReport(cli, report))
    },
  })
  addCommand<{ force?: boolean }>(cli, store, 'rejoin', {
    summary: 'replace a damaged store with a new one',
    description:
      'The new store keeps the identity of this node and its task journals, but not the log, the votes and the replicated state. When the node starts, the other nodes send it these data and then give it its vote back. The old store is moved to another folder and not deleted. The command refuses to replace an undamaged store. It also refuses if the other voters have no majority without this node, so the only voter of a mesh cannot rejoin.',
    examples: ['populi store rejoin'],
    run: async ({ force = false }) => {
      const report = await cli.deps.rejoinStore(cli.dataDir, { force })
      await cli.answer(report, () => renderRebuild(report))
      if (!cli.json)
        await cli.say(
          `Start the node with ${formatPopuliCommand(cli, 'up')}; it then asks the other nodes to take it back.\n`,
        )
    },
  }).option(
    '--force',
    'replace the store even if it is undamaged or if the other voters have no majority without this node; in the latter case the mesh loses its leader and grants no lease and no invite',
  )
}

function renderReport(cli: Cli, report: StoreReport): string {
  const { log, records, damage } = report
  const shown = damage.slice(0, LIMITS.damageShownMax)
  return renderFields(
    [
      ['store', report.path],
      ['size', `${report.bytes} bytes`],
      ['batches', acknowledged(report)],
      ['log', `${log.entries} entries up to ${log.lastIndex}, after ${log.baseIndex} compacted`],
      ['term', log.term],
      ['committed', log.commitIndex],
      ['applied', report.appliedIndex],
      [
        'records',
        Object.entries(records)
          .map(([name, count]) => `${name} ${count}`)
          .join(', '),
      ],
      [
        'rejoining',
        report.isRejoining ? 'yes: the other nodes have not taken it back yet' : undefined,
        'yellow',
      ],
      ...shown.map((what) => ['damage', what, 'red'] as const),
      [
        'damage',
        damage.length > shown.length ? `and ${damage.length - shown.length} more` : undefined,
        'red',
      ],
      [
        'result',
        damage.length === 0 ? 'sound' : 'damaged: `populi store rejoin` replaces the store',
        damage.length === 0 ? 'green' : 'red',
      ],
    ],
    cli.display,
  )
}

function acknowledged({ batches, acknowledgedBatches }: StoreReport): string | undefined {
  if (batches === undefined) return undefined
  return `${batches} written, ${acknowledgedBatches ?? 'an unknown number'} known to be acknowledged`
}

function renderRebuild({ movedTo, lost }: RebuildReport): string {
  const old = movedTo === undefined ? '' : `The old store was moved to ${movedTo}.\n`
  const missing = lost.map((what) => `Lost: ${what}\n`).join('')
  return `The store was replaced by a new one.\n${old}${missing}`
}
