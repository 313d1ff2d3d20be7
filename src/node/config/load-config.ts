/** The configuration of one node, checked as a whole before anything starts. */
import { join } from 'node:path'
import { CodedError } from '../../base/index.ts'
import type { LogLevel } from '../../telemetry/index.ts'
import { type FacadeConfig, facadeConfig } from './facade-config.ts'
import { FLEET_DEFAULTS, type FleetRole } from './fleet-role.ts'
import { MODELS_TABLES, type ModelsConfig, modelsConfig } from '../../features/models/settings.ts'
import type { OtelConfig } from '../../features/otel/spec.ts'
import { type Layers, readSetting, sourceOf } from './read-setting.ts'
import { type RemoteUse, readRemoteUse } from './remote-use.ts'
import type { Setting } from '../../base/values/setting.ts'
import { type Lending, SETTINGS, STOP_GRACE_PART_MAX, type VoterPolicy } from './settings.ts'
import { PRESETS, type Preset, type Timings } from './timings.ts'
import { readTomlFile, type TomlFile } from './toml-file.ts'

export interface NodeConfig {
  /** The interfaces to which the owner agreed; empty: `peerHost` and `facadeHost` say where the node listens. */
  readonly peerOn: readonly string[]
  readonly peerHost: string
  readonly peerPort: number
  /** Multiaddrs without the peer id. */
  readonly announce: readonly string[]
  readonly facadeHost: string
  readonly facadePort: number
  readonly announceUrls: readonly string[]
  /** The name of the timing preset; `timings` has its figures for Raft. */
  readonly preset: Preset
  readonly timings: Timings
  readonly leaseTtlMs: number
  readonly bindsTasks: boolean
  /** The bound ρ on the drift between two clocks. */
  readonly driftRatio: number
  /** Between TERM and KILL. */
  readonly stopGraceMs: number
  /** The autopilot's policy for this node; for a witness `always`. */
  readonly voterPolicy: VoterPolicy
  /** A witness votes and never executes. */
  readonly witness: boolean
  readonly remote: RemoteUse
  readonly lending: Lending
  readonly fleetRole?: FleetRole | undefined
  readonly labels: readonly string[]
  /** The provider of a rented machine; `undefined`: the machine belongs to the owner. */
  readonly provider: string | undefined
  readonly gatesOpen: boolean
  readonly hasGroups: boolean
  /** `populi switch` changes it while the node runs. */
  isScored: boolean
  /** `undefined`: the system's own library, if the kernel has a driver. */
  readonly nvmlLibrary: string | undefined
  readonly gpuLookEveryMs: number
  readonly gpuDesktopMib: number
  readonly gpuIgnorePrograms: readonly string[]
  /** `undefined`: a task keeps its GPU to its end, even if the owner's programs use it. */
  readonly gpuYieldAfterMs: number | undefined
  readonly gpuQuarantineMs: number
  readonly deviceClass: string | undefined
  /** `undefined`: the GPUs that are there are offered. `true` does not add any. */
  readonly advertiseGpu: boolean | undefined
  readonly advertiseVulkan: boolean
  readonly advertiseWebgpu: boolean
  readonly advertiseNpu: boolean
  /** Full paths by their names. `populi reload` changes them while the node runs. */
  paths: Readonly<Record<string, string>>
  /** Variables for all commands on this machine. */
  readonly commandsEnv: Readonly<Record<string, string>>
  /** `undefined`: commands start in the home folder. */
  readonly commandsCwd: string | undefined
  readonly logLevel: LogLevel
}

export interface MetricsConfig {
  /** Whether the figures of the GPUs have the names of NVIDIA's exporter as well. */
  readonly dcgm: boolean
  readonly hostLabel: 'Hostname' | 'hostname'
}

/** The configuration of a real node, with the parts that a simulation does not need. */
export interface WholeConfig extends NodeConfig {
  readonly otel: OtelConfig
  readonly meshEnabled: boolean
  readonly keepsAwake: boolean
  /** `voterPolicy` was given, and is no default. */
  readonly isVoterPolicySet: boolean
  readonly metrics: MetricsConfig
  readonly models: ModelsConfig
  readonly facade: FacadeConfig
}

type SettingName = keyof typeof SETTINGS

/** Flags of the command line as text, or settings of an embedding program as values. */
export type ConfigFlags = Readonly<Partial<Record<SettingName, unknown>>>

export const CONFIG_FILE = 'populi.toml'

/** Tables of the file that are no settings. `node/reactions` reads them. */
export const RULE_TABLES = ['notify', 'reaction']

/** @throws CodedError `config.invalid`, `config.unknown_key` */
export function readConfigFile(dataDir: string): TomlFile {
  const keys = new Set([...Object.values(SETTINGS).map((setting) => setting.key), ...RULE_TABLES])
  return readTomlFile(
    join(dataDir, CONFIG_FILE),
    keys,
    new Set([SETTINGS.commandsEnv.key, SETTINGS.paths.key, ...MODELS_TABLES, ...RULE_TABLES]),
  )
}

const DEFAULT_STOP_GRACE_MS = 2000

/** @throws CodedError `config.invalid`, `config.unknown_key` */
export function loadConfig(init: {
  /** The folder that may contain `populi.toml`. */
  readonly dataDir: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly flags: ConfigFlags
  /** `command line` when absent. */
  readonly flagsFrom?: Layers['flagsFrom']
}): WholeConfig {
  const { path: filePath, values } = readConfigFile(init.dataDir)
  const layers: Layers = {
    flagsFrom: init.flagsFrom ?? 'command line',
    env: init.env,
    file: values,
    filePath,
  }
  const { flags } = init
  const leaseTtlMs = readSetting(SETTINGS.leaseTtlMs, flags.leaseTtlMs, layers)
  const preset = readSetting(SETTINGS.preset, flags.preset, layers)
  const witness = readSetting(SETTINGS.witness, flags.witness, layers)
  if (witness) checkWitness(readSetting(SETTINGS.voterPolicy, flags.voterPolicy, layers))
  return {
    peerOn: interfacesOf(flags, layers),
    peerHost: readSetting(SETTINGS.peerHost, flags.peerHost, layers),
    peerPort: readSetting(SETTINGS.peerPort, flags.peerPort, layers),
    announce: readSetting(SETTINGS.announce, flags.announce, layers),
    facadeHost: readSetting(SETTINGS.facadeHost, flags.facadeHost, layers),
    facadePort: readSetting(SETTINGS.facadePort, flags.facadePort, layers),
    announceUrls: readSetting(SETTINGS.announceUrls, flags.announceUrls, layers),
    preset,
    timings: PRESETS[preset],
    leaseTtlMs,
    bindsTasks: readSetting(SETTINGS.bindsTasks, flags.bindsTasks, layers),
    driftRatio: readSetting(SETTINGS.driftRatio, flags.driftRatio, layers),
    stopGraceMs: fittingGrace(readSetting(SETTINGS.stopGraceMs, flags.stopGraceMs, layers), leaseTtlMs),
    ...partInFleet(flags, layers, witness),
    witness,
    meshEnabled: readSetting(SETTINGS.meshEnabled, flags.meshEnabled, layers),
    keepsAwake: readSetting(SETTINGS.keepsAwake, flags.keepsAwake, layers),
    remote: readRemoteUse(flags, layers, witness),
    labels: readSetting(SETTINGS.labels, flags.labels, layers),
    provider: readSetting(SETTINGS.provider, flags.provider, layers),
    gatesOpen: readSetting(SETTINGS.gatesOpen, flags.gatesOpen, layers),
    hasGroups: readSetting(SETTINGS.hasGroups, flags.hasGroups, layers),
    isScored: readSetting(SETTINGS.isScored, flags.isScored, layers),
    nvmlLibrary: readSetting(SETTINGS.nvmlLibrary, flags.nvmlLibrary, layers),
    gpuLookEveryMs: readSetting(SETTINGS.gpuLookEveryMs, flags.gpuLookEveryMs, layers),
    gpuDesktopMib: readSetting(SETTINGS.gpuDesktopMib, flags.gpuDesktopMib, layers),
    gpuIgnorePrograms: readSetting(SETTINGS.gpuIgnorePrograms, flags.gpuIgnorePrograms, layers),
    gpuYieldAfterMs: readSetting(SETTINGS.gpuYieldAfterMs, flags.gpuYieldAfterMs, layers),
    gpuQuarantineMs: readSetting(SETTINGS.gpuQuarantineMs, flags.gpuQuarantineMs, layers),
    deviceClass: readSetting(SETTINGS.deviceClass, flags.deviceClass, layers),
    advertiseGpu: readSetting(SETTINGS.advertiseGpu, flags.advertiseGpu, layers),
    advertiseVulkan: readSetting(SETTINGS.advertiseVulkan, flags.advertiseVulkan, layers),
    advertiseWebgpu: readSetting(SETTINGS.advertiseWebgpu, flags.advertiseWebgpu, layers),
    advertiseNpu: readSetting(SETTINGS.advertiseNpu, flags.advertiseNpu, layers),
    paths: readSetting(SETTINGS.paths, flags.paths, layers),
    commandsEnv: readSetting(SETTINGS.commandsEnv, flags.commandsEnv, layers),
    commandsCwd: readSetting(SETTINGS.commandsCwd, flags.commandsCwd, layers),
    logLevel: readSetting(SETTINGS.logLevel, flags.logLevel, layers),
    otel: otelConfig(flags, layers),
    metrics: {
      dcgm: readSetting(SETTINGS.metricsDcgm, flags.metricsDcgm, layers),
      hostLabel: readSetting(SETTINGS.metricsHostLabel, flags.metricsHostLabel, layers),
    },
    models: modelsConfig((name) => readSetting<never>(SETTINGS[name] as Setting<never>, flags[name], layers)),
    facade: facadeConfig((name) => readSetting<never>(SETTINGS[name] as Setting<never>, flags[name], layers)),
  }
}

/** The fleet role replaces only defaults, so a setting that was given wins. */
function partInFleet(
  flags: ConfigFlags,
  layers: Layers,
  isWitness: boolean,
): Pick<WholeConfig, 'fleetRole' | 'voterPolicy' | 'isVoterPolicySet' | 'lending'> {
  const fleetRole = readSetting(SETTINGS.fleetRole, flags.fleetRole, layers)
  const usual = fleetRole && FLEET_DEFAULTS[fleetRole]
  const read = <Value>(setting: Setting<Value>, flag: unknown, ofRole: Value | undefined): Value =>
    readSetting({ ...setting, default: ofRole ?? setting.default }, flag, layers)
  return {
    fleetRole,
    voterPolicy: isWitness ? 'always' : read(SETTINGS.voterPolicy, flags.voterPolicy, usual?.voterPolicy),
    isVoterPolicySet: sourceOf(SETTINGS.voterPolicy, flags.voterPolicy, layers) !== undefined,
    lending: read(SETTINGS.lending, flags.lending, usual?.lending),
  }
}

const otelConfig = (flags: ConfigFlags, layers: Layers): OtelConfig => ({
  endpoint: readSetting(SETTINGS.otelEndpoint, flags.otelEndpoint, layers),
  headersFile: readSetting(SETTINGS.otelHeadersFile, flags.otelHeadersFile, layers),
  audit: readSetting(SETTINGS.otelAudit, flags.otelAudit, layers),
})

/** An address on the command line is meant for this start, so it replaces the interfaces that the file has. */
function interfacesOf(flags: ConfigFlags, layers: Layers): readonly string[] {
  const isAddressGiven = flags.peerHost !== undefined || flags.facadeHost !== undefined
  if (flags.peerOn === undefined && isAddressGiven) return []
  const on = readSetting(SETTINGS.peerOn, flags.peerOn, layers)
  if (!isAddressGiven || on.length === 0) return on
  throw new CodedError('config.invalid', {
    key: SETTINGS.peerOn.key,
    got: on.join(),
    source: 'an address to listen on was given, too',
    accepts: 'either interfaces (--on) or an address (--listen)',
  })
}

/**
 * The grace between TERM and KILL must leave room inside the lease for renewals and for the proof that nothing is left
 * (`STOP_GRACE_PART_MAX`).
 */
function fittingGrace(chosenMs: number | undefined, leaseTtlMs: number): number {
  const maxMs = Math.floor(leaseTtlMs * STOP_GRACE_PART_MAX)
  if (chosenMs === undefined) return Math.min(DEFAULT_STOP_GRACE_MS, maxMs)
  if (chosenMs <= maxMs) return chosenMs
  const setting: Setting<number | undefined> = SETTINGS.stopGraceMs
  throw new CodedError('config.invalid', {
    key: setting.key,
    got: chosenMs,
    source: `lease.ttlMs is ${leaseTtlMs}`,
    accepts: `at most ${maxMs}, a quarter of lease.ttlMs, because a lease must leave time for renewals and for ending the work`,
  })
}

/** A witness that does not vote is a contradiction. Which of the two settings was meant is not guessed. */
function checkWitness(voterPolicy: VoterPolicy): void {
  if (voterPolicy === 'never')
    throw new CodedError('config.invalid', {
      key: SETTINGS.voterPolicy.key,
      got: voterPolicy,
      source: 'authority.witness is on',
      accepts: 'auto or always, because the only task of a witness is to vote',
    })
}
