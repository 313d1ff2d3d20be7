/** The three machines of the power drill, in one mesh. Their disks are in memory, so a sync does not wait for the host's disk. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { formMesh } from '../../testbeds/form-mesh.ts'
import { MACHINES, type MachineName } from '../household-machine.ts'
import { run } from '../isolation.ts'
import { PoweredMachine, type Site } from './machine.ts'

export type Household = Readonly<Record<MachineName, PoweredMachine>>

export async function formHousehold(site: Site): Promise<Household> {
  for (const folder of [site.preload.root, site.logs]) mkdirSync(folder, { recursive: true })
  await run('mount', ['-t', 'tmpfs', '-o', 'mode=700', 'tmpfs', site.preload.root])
  const create = (name: MachineName) => PoweredMachine.create(name, site)
  const [nas, desk, laptop] = await Promise.all([create('nas'), create('desk'), create('laptop')])
  await formMesh(nas, [desk, laptop], () => undefined)
  await Promise.all([nas, desk].map((machine) => machine.cli(['lend', 'on'])))
  return { nas, desk, laptop }
}

/** @param keepsFiles copies what is on the disks to the logs. */
export async function removeHousehold(household: Household, site: Site, keepsFiles: boolean): Promise<void> {
  const { root } = site.preload
  await Promise.all(Object.values(household).map((machine) => machine.killAll()))
  if (keepsFiles) await run('cp', ['-a', ...MACHINES.map((name) => join(root, name)), site.logs])
  await run('umount', ['--lazy', root])
}
