/** The network interfaces of this machine, with the addresses at which other machines could reach it. */

import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os'
import { type InterfaceKind, kindOfInterface, readDefaultRouteInterfaces } from '../../os/index.ts'

export type InterfaceTable = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>

export interface OwnInterface {
  readonly name: string
  readonly kind: InterfaceKind | 'loopback'
  /** Whether the default route uses this interface. */
  readonly isDefault: boolean
  /** Excludes link-local addresses, which are valid on one link only. */
  readonly addresses: readonly string[]
}

const LINK_LOCAL = /^(fe[89ab]|169\.254\.)/i

/** Lists this machine's network interfaces, except those that are down or have no address. */
export function ownInterfaces(table: InterfaceTable = networkInterfaces()): readonly OwnInterface[] {
  const defaults = readDefaultRouteInterfaces()
  return Object.entries(table).flatMap(([name, infos = []]) => {
    const addresses = infos.map(({ address }) => address).filter((address) => !LINK_LOCAL.test(address))
    if (addresses.length === 0) return []
    const kind = infos.some(({ internal }) => internal) ? 'loopback' : kindOfInterface(name)
    return [{ name, kind, isDefault: defaults.has(name), addresses }]
  })
}

/**
 * The addresses at which a server bound to all interfaces can be reached, loopback last. Container bridges are omitted: another machine
 * that dials such an address reaches itself or its own containers.
 */
export function reachableAddresses(table?: InterfaceTable): readonly string[] {
  return ownInterfaces(table)
    .filter(({ kind }) => kind !== 'containers')
    .sort((one, other) => Number(one.kind === 'loopback') - Number(other.kind === 'loopback'))
    .flatMap(({ addresses }) => addresses)
}
