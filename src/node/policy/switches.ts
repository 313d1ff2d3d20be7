/**
 * The kill switches of one machine. A switch can only restrict: it is on if its setting allows that and no command has turned it off.
 * Switches are stored in their own file, so that they work while `populi.toml` is invalid or the node is stopped.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { CodedError, describeFileError, LIMITS } from '../../base/index.ts'
import { replaceFileSync } from '../../os/index.ts'
import { type FullNodeConfig, SETTINGS } from '../config/index.ts'
import { SWITCH_NAMES, type SwitchesView, type SwitchName } from '../control/views/switch-view.ts'
import { fromJson } from '../transport/json.ts'

/** An order that switches remote work off, or back on, on all machines. */
export const switchOrderSchema = z.object({
  /** The sequence number that decides which order is newest. The issuer picks one above every serial that it knows. */
  serial: z.int().positive(),
  by: z.string().max(LIMITS.idBytesMax),
  on: z.boolean(),
  now: z.boolean(),
})
export type SwitchOrder = z.infer<typeof switchOrderSchema>

const stateSchema = z.object({
  /** For each switch that was turned off locally, the reason. */
  off: z.record(z.string(), z.string().optional()),
  order: switchOrderSchema.optional(),
  /** The owner has overridden `order` by switching remote work on locally. */
  isExempt: z.boolean().optional(),
})
type State = z.infer<typeof stateSchema>

type SwitchedConfig = Pick<FullNodeConfig, 'remote' | 'isScored' | 'meshEnabled'> & {
  readonly facade: Pick<FullNodeConfig['facade'], 'legacy' | 'join'>
}

/** Maps a switch to its parent. A switch is off whenever its parent is. */
const PART_OF: Readonly<Partial<Record<SwitchName, SwitchName>>> = { remote: 'mesh', join: 'clients' }

export class KillSwitches {
  private readonly path: string
  /** The node's live configuration. Its `remote` and `isScored` are updated in place when a switch changes. */
  private readonly config: SwitchedConfig
  /** The settings as configured, before any switch restricts them. */
  private readonly settings: SwitchedConfig
  private state: State
  private on: ReadonlySet<SwitchName> = new Set()

  /** @throws CodedError `switch.unreadable`, because a damaged file must not turn a switch on. */
  constructor(dataDir: string, config: SwitchedConfig) {
    this.path = join(dataDir, 'switches.json')
    this.config = config
    this.settings = { ...config, remote: { ...config.remote } }
    this.state = readState(this.path)
    this.apply()
  }

  isOn(name: SwitchName): boolean {
    return this.on.has(name)
  }

  /** The newest order that this machine knows. */
  get order(): SwitchOrder | undefined {
    return this.state.order
  }

  get view(): SwitchesView {
    const switches = SWITCH_NAMES.map((name) => ({ name, on: this.isOn(name), because: this.causes(name) }))
    return { switches, isOffEverywhere: this.order?.on === false, told: undefined }
  }

  /** A switch left off by mistake looks like a fault, so `populi status` and `populi doctor` warn about it. */
  warnings(): readonly CodedError[] {
    const isUnusual = (name: SwitchName): boolean =>
      name === 'mesh' ? !this.isOn(name) : this.commands(name).length > 0
    return SWITCH_NAMES.filter(isUnusual).map((name) => new CodedError('switch.off', { name }))
  }

  /** Applies changed settings for remote work. */
  useRemote(remote: Partial<FullNodeConfig['remote']>): void {
    Object.assign(this.settings.remote, remote)
    this.apply()
  }

  turn(name: SwitchName, on: boolean, cause = `\`populi switch ${name} off\` is in force`): void {
    const off = { ...this.state.off, [name]: on ? undefined : cause }
    this.state = { ...this.state, off, ...(on && name === 'remote' && { isExempt: true }) }
    this.apply()
  }

  /** Applies a mesh-wide order. An "on" order only cancels an earlier "off" order; a switch that was turned off locally stays off. */
  obey(order: SwitchOrder): void {
    this.state = { off: this.state.off, order }
    this.apply()
  }

  /** Saves the switch states. Changes apply before they are saved, so a full disk cannot prevent switching off. @throws CodedError `switch.not_kept` */
  save(): void {
    const { path } = this
    try {
      replaceFileSync(path, JSON.stringify(this.state), 0o600)
    } catch (cause) {
      throw new CodedError('switch.not_kept', { path, reason: describeFileError(cause) }, { cause })
    }
  }

  private apply(): void {
    const { config, settings } = this
    this.on = new Set(SWITCH_NAMES.filter((name) => this.causes(name).length === 0))
    config.isScored = this.isOn('scoring')
    const [switchedOffBecause] = this.commands('remote')
    Object.assign(config.remote, settings.remote, { switchedOffBecause })
    if (switchedOffBecause !== undefined || !this.isOn('mesh'))
      Object.assign(config.remote, { remoteExecute: false, lends: false, because: this.causes('remote') })
  }

  private causes(name: SwitchName): readonly string[] {
    const wider = PART_OF[name]
    return [
      ...this.commands(name),
      ...settingsAgainst(name, this.settings),
      ...(wider ? this.causes(wider) : []),
    ]
  }

  private commands(name: SwitchName): readonly string[] {
    const { off, order, isExempt } = this.state
    const isOrdered = name === 'remote' && order?.on === false && isExempt !== true
    return [off[name] ?? [], isOrdered ? `${order.by} has switched remote work off everywhere` : []].flat()
  }
}

function settingsAgainst(
  name: SwitchName,
  { remote, isScored, meshEnabled, facade }: SwitchedConfig,
): readonly string[] {
  if (name === 'remote') return remote.remoteExecute && remote.leaseGating ? [] : remote.because
  const { isOn, key } = {
    scoring: { isOn: isScored, key: SETTINGS.isScored.key },
    clients: { isOn: facade.legacy, key: SETTINGS.facadeLegacy.key },
    join: { isOn: facade.join, key: SETTINGS.facadeJoin.key },
    mesh: { isOn: meshEnabled, key: SETTINGS.meshEnabled.key },
  }[name]
  return isOn ? [] : [`the setting \`${key}\` is off`]
}

function readState(path: string): State {
  if (!existsSync(path)) return { off: {} }
  try {
    return fromJson(stateSchema, readFileSync(path, 'utf8'), 'file')
  } catch (cause) {
    const reason = cause instanceof CodedError ? 'the file is damaged' : describeFileError(cause)
    throw new CodedError('switch.unreadable', { path, reason }, { cause })
  }
}
