/**
 * Reads the GPUs of the `amdgpu` driver from sysfs: `/sys/class/drm` for the cards, and the topology of KFD, the driver's compute
 * interface for ROCm. Only `readAmdSensors` reads files that wake a sleeping card.
 */

import { accessSync, constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, tryOrUndefined } from '../base/index.ts'

export const DRM_SYSFS_PATH = 'sys/class/drm'
export const KFD_NODES_PATH = 'sys/class/kfd/kfd/topology/nodes'
/** libdrm's lists of GPU names. AMD's own packages ship a newer list than the system, so it comes first. */
export const AMDGPU_IDS_PATHS = ['opt/amdgpu/share/libdrm/amdgpu.ids', 'usr/share/libdrm/amdgpu.ids']

/** Empty when the file cannot be read. */
export function readKernelText(...path: readonly string[]): string {
  return tryOrUndefined(() => readFileSync(join(...path), 'utf8').trim()) ?? ''
}

export function readKernelNumber(...path: readonly string[]): number | undefined {
  const text = readKernelText(...path)
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

/** Sorts numerically, so that `card2` comes before `card10`. */
export function listMatchingEntries(folder: string, pattern: RegExp): readonly string[] {
  try {
    const names = readdirSync(folder).filter((name) => pattern.test(name))
    return names.sort((one, other) => one.length - other.length || (one < other ? -1 : 1))
  } catch {
    return []
  }
}

/** Parses key-value lines such as `simd_count 24`, `DRIVER=amdgpu` or `drm-client-id: 7`. */
export const parseKernelFields = (text: string): ReadonlyMap<string, string> =>
  new Map(Array.from(text.matchAll(/^([\w-]+)[=: \t]+(.*)$/gm), ([, name = '', value = '']) => [name, value]))

/** The folders of the PCI devices that `amdgpu` drives. */
export const listAmdDeviceFolders = (root: string): readonly string[] =>
  listMatchingEntries(join(root, DRM_SYSFS_PATH), /^card\d+$/)
    .map((card) => join(root, DRM_SYSFS_PATH, card, 'device'))
    .filter((folder) => parseKernelFields(readKernelText(folder, 'uevent')).get('DRIVER') === 'amdgpu')

interface KfdNode {
  readonly address: string
  /** The id of this GPU in the per-process files of KFD, the driver's compute interface. */
  readonly gpuId: string
  /** 16 hex digits. */
  readonly uniqueId: string | undefined
  readonly deviceId: string
  readonly renderNode: string
  /** Such as `gfx1030`. Kernels before 5.15 do not report it. */
  readonly architecture: string
  /** The memory that ROCm allocates from. */
  readonly poolBytes: number | undefined
}

export interface AmdCard {
  /** Such as `0000:03:00.0`. */
  readonly address: string
  readonly uuid: string
  readonly pciId: string
  readonly name: string
  /** The card's sysfs device folder. `undefined` if the GPU appears only in the KFD topology. */
  readonly folder: string | undefined
  /** The GPU's entry in the KFD (compute) topology. `undefined` if ROCm cannot use the GPU. */
  readonly kfd: KfdNode | undefined
  /** The value that selects this GPU in `ROCR_VISIBLE_DEVICES`. */
  readonly selector: string | undefined
  readonly isIntegrated: boolean
  /** The device files needed to use the GPU. `undefined` if any of them is missing or inaccessible to this user. */
  readonly files: readonly { readonly path: string; readonly group: number }[] | undefined
}

/** Sorted by PCI address. */
export function readAmdCards(root: string): readonly AmdCard[] {
  const nodes = kfdNodes(root)
  const folders = new Map(
    listAmdDeviceFolders(root).map((folder) => [
      parseKernelFields(readKernelText(folder, 'uevent')).get('PCI_SLOT_NAME') ?? '',
      folder,
    ]),
  )
  const found = [...new Set([...folders.keys(), ...nodes.map(({ address }) => address)])]
    .filter((address) => address !== '')
    .sort()
    .map((address) => {
      const [folder, kfd] = [folders.get(address), nodes.find((node) => node.address === address)]
      const own = folder && /^[0-9a-f]{1,16}$/.exec(readKernelText(folder, 'unique_id'))?.[0]
      return { address, folder, kfd, uniqueId: (own && hexId(BigInt(`0x${own}`))) || kfd?.uniqueId }
    })
  // When ROCm assigns GPU indexes, it skips GPUs whose render node it cannot open.
  const counted = nodes.filter(({ renderNode }) => hasReadWriteAccess(join(root, 'dev/dri', renderNode)))
  return found.slice(0, LIMITS.gpuDevicesMax).map(({ address, folder, kfd, uniqueId }): AmdCard => {
    const isUnique = uniqueId !== undefined && found.filter((one) => one.uniqueId === uniqueId).length === 1
    const uuid = isUnique ? `GPU-${uniqueId}` : address
    const pciId =
      (folder && parseKernelFields(readKernelText(folder, 'uevent')).get('PCI_ID')) ?? `1002:${kfd?.deviceId}`
    return {
      address,
      uuid,
      folder,
      kfd,
      pciId: pciId.toLowerCase(),
      name: nameOf(root, folder, pciId.toLowerCase(), kfd),
      selector: kfd && (isUnique && kfd.uniqueId === uniqueId ? uuid : String(counted.indexOf(kfd))),
      isIntegrated: folder !== undefined && isApu(folder),
      files: filesOf(root, folder, kfd),
    }
  })
}

const hexId = (id: bigint): string | undefined => (id === 0n ? undefined : id.toString(16).padStart(16, '0'))
const hex = (number: number, digits: number): string => number.toString(16).padStart(digits, '0')

function kfdNodes(root: string): readonly KfdNode[] {
  return listMatchingEntries(join(root, KFD_NODES_PATH), /^\d+$/).flatMap((name) => {
    const folder = join(root, KFD_NODES_PATH, name)
    const fields = parseKernelFields(readKernelText(folder, 'properties'))
    const digits = (field: string): string => /^\d+$/.exec(fields.get(field) ?? '')?.[0] ?? '0'
    const number = (field: string): number => Number(digits(field))
    // KFD nodes without SIMD units are CPUs.
    if (number('simd_count') === 0) return []
    const [place, version] = [number('location_id'), number('gfx_target_version')]
    const [major, minor, step] = [
      Math.floor(version / 10_000),
      Math.floor(version / 100) % 100,
      version % 100,
    ]
    const bank = parseKernelFields(readKernelText(folder, 'mem_banks/0/properties'))
    return {
      address: `${hex(number('domain'), 4)}:${hex(place >> 8, 2)}:${hex((place >> 3) & 31, 2)}.${place & 7}`,
      gpuId: readKernelText(folder, 'gpu_id'),
      uniqueId: hexId(BigInt(digits('unique_id'))),
      deviceId: hex(number('device_id'), 4),
      renderNode: `renderD${number('drm_render_minor')}`,
      architecture: version === 0 ? 'unknown' : `gfx${major}${hex(minor, 1)}${hex(step, 1)}`,
      poolBytes: Number(bank.get('size_in_bytes')) || undefined,
    }
  })
}

/** A GPU counts as an APU if sysfs shows no board or memory chips for it. Several files are checked, because they vary by card and kernel. */
const isApu = (folder: string): boolean =>
  !['board_info', 'mem_busy_percent'].some((name) => existsSync(join(folder, name))) &&
  ['', 'unknown'].includes(readKernelText(folder, 'mem_info_vram_vendor'))

/** Falls back to libdrm's list of names, because most consumer cards leave `product_name` empty. */
function nameOf(root: string, folder: string | undefined, pciId: string, kfd: KfdNode | undefined): string {
  const own = folder === undefined ? '' : readKernelText(folder, 'product_name')
  if (own !== '') return own.startsWith('AMD') ? own : `AMD ${own}`
  const revision = folder === undefined ? '' : readKernelText(folder, 'revision').replace('0x', '')
  for (const list of AMDGPU_IDS_PATHS) {
    const rows = findAmdNameRows(readKernelText(root, list), pciId).map((row) => row.split(',\t'))
    const names = new Set(
      rows.flatMap((row) => (['', row[1]?.toLowerCase()].includes(revision) ? row[2] : [])),
    )
    const [name] = names
    if (name !== undefined && names.size === 1) return name
  }
  return kfd === undefined ? `AMD ${pciId}` : `AMD ${kfd.architecture} (${pciId})`
}

/** The lines of libdrm's list for a device: its id, a revision and a name. */
export const findAmdNameRows = (list: string, pciId: string): readonly string[] =>
  list.split('\n').filter((line) => line.toLowerCase().startsWith(`${pciId.slice(-4).toLowerCase()},`))

function filesOf(root: string, folder: string | undefined, kfd: KfdNode | undefined): AmdCard['files'] {
  const [render = kfd?.renderNode] =
    folder === undefined ? [] : listMatchingEntries(join(folder, 'drm'), /^renderD\d+$/)
  if (render === undefined) return undefined
  const paths = [...(kfd === undefined ? [] : [join(root, 'dev/kfd')]), join(root, 'dev/dri', render)]
  if (!paths.every(hasReadWriteAccess)) return undefined
  return paths.map((path) => ({ path, group: statSync(path, { throwIfNoEntry: false })?.gid ?? 0 }))
}

/** Only checks permissions, because opening the file would wake the card. */
export function hasReadWriteAccess(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.W_OK)
    return true
  } catch {
    return false
  }
}

export interface AmdSensorReadings {
  readonly busyPercent: number | undefined
  readonly memoryBusyPercent: number | undefined
  readonly milliCelsius: number | undefined
  readonly microwatts: number | undefined
}

export function readAmdSensors(folder: string): AmdSensorReadings {
  const [monitor = ''] = listMatchingEntries(join(folder, 'hwmon'), /^hwmon\d+$/)
  const sensor = (name: string): number | undefined => readKernelNumber(folder, 'hwmon', monitor, name)
  return {
    busyPercent: readKernelNumber(folder, 'gpu_busy_percent'),
    memoryBusyPercent: readKernelNumber(folder, 'mem_busy_percent'),
    milliCelsius: sensor('temp1_input'),
    microwatts: sensor('power1_average') ?? sensor('power1_input'),
  }
}
