/**
 * `populi lend` and `populi switch` while no node runs. The settings come from the file and from the environment of this process, which can
 * differ from that of the node.
 */

import { resolve } from 'node:path'
import { SystemClock } from '../../base/index.ts'
import type { SettingsContributor } from '../../base/values/index.ts'
import { updateLendSetting } from '../config/index.ts'
import { loadOfflineConfig } from '../config/load-config.ts'
import type { LendingStatusView, SwitchesView, SwitchRequest } from '../control/index.ts'
import { checkDataDirAccess } from '../data-dir/folder-access.ts'
import { loadIdentity } from '../identity/index.ts'
import { KillSwitches } from './switches.ts'

/** @throws CodedError `store.absent`, `store.no_access`, `config.*`, … */
export async function runLendCommandOffline(
  options: { dataDir: string; on: boolean | undefined },
  features: readonly SettingsContributor[],
): Promise<LendingStatusView> {
  const dataDir = await checked(options.dataDir, 'lend', options.on)
  const config = loadOfflineConfig(dataDir, features)
  new KillSwitches(dataDir, config).useRemote(
    updateLendSetting(dataDir, options.on, () => loadOfflineConfig(dataDir, features)),
  )
  return config.remote
}

/** @throws CodedError as `runLendCommandOffline`, and `switch.*` */
export async function runSwitchCommandOffline(
  folder: string,
  { change }: SwitchRequest,
  features: readonly SettingsContributor[],
): Promise<SwitchesView> {
  const dataDir = await checked(folder, change ? `switch ${change.name}` : 'switch', change?.on)
  const switches = new KillSwitches(dataDir, loadOfflineConfig(dataDir, features))
  if (change !== undefined) {
    switches.turn(change.name, change.on)
    switches.save()
  }
  return switches.view
}

async function checked(folder: string, command: string, on: boolean | undefined): Promise<string> {
  const dataDir = resolve(folder)
  const isReading = on === undefined
  checkDataDirAccess(dataDir, { command: isReading ? command : `${command} ${on ? 'on' : 'off'}`, isReading })
  await loadIdentity(dataDir, new SystemClock().wall())
  return dataDir
}
