/** Two nodes of a released version store something of each kind that it knows, and are killed. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../bootstrap/drill/waiting.ts'
import { DemoNode, type Status, statusShape } from '../../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../../bootstrap/testbeds/form-mesh.ts'
import {
  type Release,
  SINCE_0_2,
  SINCE_0_3,
  SINCE_0_4,
  SINCE_0_6,
} from '../../../bootstrap/testbeds/released/releases.ts'

/** `desk` is the voter, worker and keeper, and `laptop` submits. */
export const MACHINES = ['desk', 'laptop'] as const

class ReleasedNode extends DemoNode {
  override program: string

  constructor(folder: string, name: string, program: string) {
    const compileCache = `${folder}-compile-cache`
    super(folder, name, {
      NODE_COMPILE_CACHE: compileCache,
      POPULI_LEASE_TTL_MS: '120000',
      POPULI_COMMANDS_ENV: 'SHELL=/bin/sh',
    })
    this.program = program
  }

  /** Today's client reads only today's status. */
  override status(): Promise<Status> {
    return this.json(statusShape, ['status'])
  }

  async submit(options: readonly string[], script: string, cwd?: string): Promise<string> {
    return (await this.cli(['submit', '--on', 'desk', ...options, '--', 'sh', '-c', script], '', cwd)).trim()
  }

  untilPrinted(args: readonly string[], text: string): Promise<void> {
    return until(
      `${args.join(' ')} prints ${text}`,
      120_000,
      async () => (await this.call(args)).out.includes(text),
      500,
    )
  }
}

export async function storeReleasedData(release: Release, program: string, folder: string): Promise<void> {
  const desk = new ReleasedNode(folder, 'desk', program)
  const laptop = new ReleasedNode(folder, 'laptop', program)
  try {
    await formMesh(desk, [laptop], () => undefined)
    await laptop.cli(['wait', await laptop.submit([], 'echo done')])
    if (SINCE_0_2.includes(release)) await storeFiles(release, desk, laptop, folder)
    else await laptop.submit([], 'sleep 600')
  } finally {
    await Promise.all([desk.end('SIGKILL'), laptop.end('SIGKILL')])
  }
}

async function storeFiles(release: Release, desk: ReleasedNode, laptop: ReleasedNode, folder: string) {
  const project = join(folder, 'project')
  const gate = join(folder, 'gate')
  const hasKeepers = SINCE_0_3.includes(release)
  const options = ['--files', ...(SINCE_0_4.includes(release) ? ['--grace', '7s'] : [])]
  const here = [...options, ...(hasKeepers ? ['--keeper', 'here'] : [])]
  mkdirSync(project)
  writeFileSync(join(project, 'data'), 'weights\n')
  if (SINCE_0_6.includes(release)) {
    mkdirSync(join(folder, 'set'))
    writeFileSync(join(folder, 'set/rows'), '1\n')
    here.push('--dataset', join(folder, 'set'))
  }
  await desk.cli(['schedule', 'add', 'note', '--cron', '0 0 29 2 *', '--on', 'desk', '--', 'true'])
  await desk.cli(['schedule', 'run', '-f', 'note'])
  const invite = await desk.cli(['invite', '--role', 'submitter'])
  await new ReleasedNode(folder, 'guest', desk.program).cli(['join', '-', '--node-id', 'guest'], invite)
  await laptop.cli(['wait', await laptop.submit(here, 'cp data downloaded', project)])
  const cancelled = await laptop.submit(here, 'cp data waiting; echo saved; sleep 600', project)
  await laptop.untilPrinted(['logs', cancelled], 'saved')
  await laptop.cli(['cancel', cancelled])
  await laptop.untilPrinted(['files', '--on', 'desk'], `results of task ${cancelled}`)
  if (!hasKeepers) return void (await laptop.submit(here, 'sleep 600', project))

  await laptop.cli(['secret', 'set', 'TOKEN'], 'hf_0123456789')
  const kept = [...options, '--keeper', 'desk', '--secret', 'TOKEN']
  const script = `echo begun; until [ -e ${gate} ]; do sleep 0.1; done; cp data kept`
  const ending = await laptop.submit(kept, script, project)
  await laptop.untilPrinted(['logs', ending], 'begun')
  for (const own of [here, kept]) {
    const running = await laptop.submit(own, 'echo begun; sleep 600', project)
    await laptop.submit([...own, '--after', running], 'cp data queued', project)
    await laptop.untilPrinted(['logs', running], 'begun')
  }
  // The keeper has this result, and its owner does not.
  await laptop.end('SIGKILL')
  writeFileSync(gate, '')
  await desk.cli(['wait', ending])
}
