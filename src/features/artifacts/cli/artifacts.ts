import type { Command } from 'commander'
import { formatSize } from '../../../base/index.ts'
import { absolutePath, addCommand, type Cli, mentionOtherParts } from '../../../cli/index.ts'
import { ago, type Column, renderTable, throwIfGroupTask } from '../../../cli/render/index.ts'
import { fetchArtifact } from '../read-artifact.ts'
import { ARTIFACT_CALLS, type ArtifactView } from '../spec.ts'

export function addArtifactsCommand(cli: Cli, program: Command): void {
  addCommand<{ readonly add?: string }>(cli, program, 'artifacts', {
    group: 'tasks',
    summary: 'list, print or add small results of a task, such as a loss curve',
    description:
      'A command writes them into the folder $POPULI_ARTIFACTS. They come to this machine while it runs, and `populi dashboard` shows them.',
    examples: ['populi artifacts 4711', 'populi artifacts 4711 loss.png > loss.png'],
    run: async ({ add }, [typed = '', name]) => {
      const id = await cli.task(typed, add === undefined ? 'read' : 'own')
      await mentionOtherParts(cli, typed, id)
      const view = await cli
        .clientOf(ARTIFACT_CALLS)
        .artifacts(id, { add: add && absolutePath(cli.io, add), fetches: true })
      if (view.artifacts.length === 0) throwIfGroupTask(await cli.client.task(id))
      if (view.trouble !== undefined && !cli.json) await cli.tell(view.trouble)
      if (name === undefined) return cli.answer(view, ({ artifacts }) => listText(cli, artifacts))
      const bytes = await fetchArtifact(cli.clientOf(ARTIFACT_CALLS), id, name)
      await cli.io.stdout.write(
        cli.json ? `${JSON.stringify({ name, base64: bytes.toString('base64') })}\n` : bytes,
      )
    },
  })
    .argument('<id>', 'id or name of the task, or `last`')
    .argument('[name]', 'print this artifact')
    .option('--add <file>', 'keep a file of this machine with the task')
}

function listText({ io, display }: Cli, artifacts: readonly ArtifactView[]): string {
  if (artifacts.length === 0)
    return 'The task has no artifacts. A command writes them into $POPULI_ARTIFACTS.\n'
  const columns: readonly Column<ArtifactView>[] = [
    { title: 'NAME', cell: ({ name }) => name },
    { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
    { title: 'ARRIVED', cell: ({ atUnixMs }) => ago(io.now() - atUnixMs) },
  ]
  return renderTable(columns, artifacts, display)
}
