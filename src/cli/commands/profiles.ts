import type { Command } from 'commander'
import { CORE_CALLS } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { listProfiles } from '../profiles.ts'
import { type Column, renderTable } from '../render/table.ts'

interface Row {
  readonly profile: string
  readonly dataDir: string
  readonly chosen: boolean
  readonly running: boolean
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'PROFILE', cell: ({ profile, chosen }) => (chosen ? `${profile} (chosen)` : profile) },
  { title: 'NODE', cell: ({ running }) => (running ? 'running' : 'no answer') },
  { title: 'DATA', cell: ({ dataDir }) => dataDir },
]

export function addProfilesCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'profiles', {
    group: 'setup',
    summary: 'list the meshes of this account that --profile can choose',
    examples: ['populi profiles'],
    run: async () => {
      const asked = listProfiles(cli.io).map(async ({ profile, dataDir }): Promise<Row> => {
        const status = await cli.deps
          .connect(dataDir, CORE_CALLS)
          .status()
          .catch(() => undefined)
        return { profile, dataDir, chosen: dataDir === cli.dataDir, running: status !== undefined }
      })
      await cli.answer(await Promise.all(asked), (rows) =>
        rows.length === 0
          ? 'No profiles. `populi up --profile NAME` sets one up.\n'
          : renderTable(COLUMNS, rows, cli.display),
      )
    },
  })
}
