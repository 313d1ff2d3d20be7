/** Derives from the settings whether this node runs other nodes' tasks and may send tasks to them. ADR 0036 has the reasons. */
import { CodedError } from '../../base/index.ts'
import { type ConfigLayers, describeSettingSource, readSetting } from './read-setting.ts'
import { SETTINGS } from './settings.ts'

/** Whether this node sends tasks to other nodes and runs theirs. `populi lend` and `populi switch` update these fields at runtime. */
export interface RemoteExecutionConfig {
  /** Tasks may be sent to other nodes only if both this and `leaseGating` are on. */
  remoteExecute: boolean
  leaseGating: boolean
  /** Whether this node runs tasks of other nodes. */
  lends: boolean
  /** Human-readable descriptions of the settings that override the `remote.lend` value written by `populi lend`. */
  because: readonly string[]
  /** The command or order that has turned the switch `remote` off. */
  switchedOffBecause?: string | undefined
}

type Deciding = 'remoteExecute' | 'leaseGating' | 'lend' | 'witness'

/** @throws CodedError `config.invalid` */
export function readRemoteExecutionConfig(
  flags: Readonly<Partial<Record<Deciding, unknown>>>,
  layers: ConfigLayers,
  witness: boolean,
): RemoteExecutionConfig {
  const clause = (name: Deciding, value?: boolean): string => {
    const { key } = SETTINGS[name]
    if (value === undefined) return `\`${key}\` is not set`
    return `\`${key}\` is ${value ? 'on' : 'off'} (${describeSettingSource(SETTINGS[name], flags[name], layers)})`
  }
  const remoteExecute = readSetting(SETTINGS.remoteExecute, flags.remoteExecute, layers)
  const leaseGating = readSetting(SETTINGS.leaseGating, flags.leaseGating, layers)
  const lend = readSetting(SETTINGS.lend, flags.lend, layers)
  if (witness) {
    if (remoteExecute === true) throw witnessExecutes()
    return { remoteExecute: false, leaseGating: false, lends: false, because: [clause('witness', true)] }
  }
  if (remoteExecute === undefined && leaseGating === undefined) {
    const source = describeSettingSource(SETTINGS.lend, flags.lend, layers)
    const because = source === undefined || source === layers.filePath ? [] : [clause('lend', lend)]
    return { remoteExecute: true, leaseGating: true, lends: lend, because }
  }
  return {
    remoteExecute: remoteExecute === true,
    leaseGating: leaseGating === true,
    lends: remoteExecute === true && leaseGating === true,
    because: [clause('remoteExecute', remoteExecute), clause('leaseGating', leaseGating)],
  }
}

/** A witness never runs tasks. Reject the conflicting settings instead of guessing which one was meant. */
const witnessExecutes = (): CodedError =>
  new CodedError('config.invalid', {
    key: SETTINGS.remoteExecute.key,
    got: true,
    source: 'authority.witness is on',
    accepts: 'false, because a witness never runs tasks',
  })
