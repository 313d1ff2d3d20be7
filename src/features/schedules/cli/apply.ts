/** The commands that read `mesh.toml`. They load its parsers only when they are called, so that other commands start fast. */

import type { Command } from 'commander'
import { invalidInput } from '../../../base/index.ts'
import {
  addCommand,
  type Cli,
  type CommandMetadata,
  type DataDirOptions,
  DEV_PROFILE,
  VERBOSE_OPTION,
} from '../../../cli/index.ts'
import { refuseOnMacos } from '../../../os/index.ts'
import { type ApplyOptions, applySchedules, formatApplyResult } from './mesh-file/apply.ts'

const FILE = ['[file]', 'the file that describes the mesh (default: mesh.toml)'] as const

const SAMPLE = `The keys of a schedule are the options of \`populi schedule add\`:
  zone = "Europe/Berlin"

  [schedules.photos]
  cron = "30 2 * * *"
  path = "photos"
  command = "restic backup @photos"
`

export function addApply(cli: Cli, program: Command): void {
  const text: CommandMetadata = {
    group: 'automation',
    summary: 'compare the schedules with mesh.toml; --yes changes them',
    description: 'The whole file is checked before anything changes. A second call changes nothing.',
    examples: ['populi apply', 'populi apply mesh.toml --prune --yes'],
  }
  addCommand<ApplyOptions>(cli, program, 'apply', {
    ...text,
    run: async (options, [file]) => {
      if (cli.profile === DEV_PROFILE) {
        const accepts = 'another one, because `populi dev` applies the file to the mesh for development'
        throw invalidInput('profile', DEV_PROFILE, accepts)
      }
      const { readMeshFile } = await import('./mesh-file/read-mesh-file.ts')
      const { schedules, pruneRefusal } = readMeshFile(cli, file)
      if (options.prune === true && pruneRefusal !== undefined) throw pruneRefusal
      await cli.answer(await applySchedules(cli, schedules, options), formatApplyResult)
    },
  })
    .argument(...FILE)
    .option('-y, --yes', 'make the changes')
    .option('--prune', 'also remove the schedules that the file does not have')
    .option(...VERBOSE_OPTION)
    .addHelpText('after', SAMPLE)
}

export function addDev(cli: Cli, program: Command): void {
  const text: CommandMetadata = {
    group: 'automation',
    summary: 'try mesh.toml in an offline mesh, with its schedules paused',
    description:
      'The node runs in the background. Its data are in .populi/dev beside the file, which git ignores. Other commands reach it with `--profile dev`. Repeat the command after a change of the file.',
    examples: ['populi dev', 'populi --profile dev schedule run -f photos', 'populi --profile dev down'],
    hasOwnMesh: true,
  }
  addCommand<DataDirOptions>(cli, program, 'dev', {
    ...text,
    run: async ({ dataDir, profile = DEV_PROFILE }, [file]) => {
      refuseOnMacos('dev')
      if (dataDir !== undefined || profile !== DEV_PROFILE)
        throw invalidInput(
          dataDir === undefined ? '--profile' : '--data-dir',
          dataDir ?? profile,
          'none, because `populi dev` keeps its data beside the file',
        )
      const { readMeshFile } = await import('./mesh-file/read-mesh-file.ts')
      const { startDevMesh } = await import('./mesh-file/dev.ts')
      await startDevMesh(cli, readMeshFile(cli, file))
    },
  }).argument(...FILE)
}
