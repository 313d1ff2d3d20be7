/** Everything that waking asks of the operating system: network cards, UDP broadcasts and logind. */

import { execFile } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { networkInterfaces, userInfo } from 'node:os'
import { LIMITS } from '../../../base/index.ts'
import { findPhysicalCards, kindOfInterface, type NetworkCard } from '../../../os/index.ts'
import { isWakeableCard, type WakeBroadcast, type WakeCard } from '../core/magic-packet.ts'
import type { WakeCheck } from '../spec.ts'

export type LocalNetworkCard = NetworkCard & WakeCard

/** The operating system calls for waking and suspending. A call that the system refuses rejects with the reason. */
export interface WakeSystem {
  cards(): readonly LocalNetworkCard[]
  broadcast(broadcast: WakeBroadcast): Promise<void>
  wakeOnLan(card: LocalNetworkCard): Promise<WakeCheck['cards'][number]['state']>
  isAnyoneLoggedIn(): Promise<boolean>
  /** The node's user name if polkit would deny it a suspend or ask for a password; otherwise `undefined`. */
  suspendDeniedTo(): Promise<string | undefined>
  suspend(): Promise<void>
}

const DISCARD_PORT = 9
const LOGIND = ['org.freedesktop.login1', '/org/freedesktop/login1', 'org.freedesktop.login1.Manager']

export const LINUX_WAKE_SYSTEM: WakeSystem = {
  cards: () => listNetworkCards(networkInterfaces()),

  async broadcast({ from, to, packet }) {
    const socket = createSocket('udp4')
    try {
      await once(socket.bind(0, from), 'listening')
      socket.setBroadcast(true)
      await new Promise<void>((resolve, reject) =>
        socket.send(packet, DISCARD_PORT, to, (error) => (error === null ? resolve() : reject(error))),
      )
    } finally {
      socket.close()
    }
  },

  async wakeOnLan({ name, isWireless, mayWake }) {
    if (isWireless) return 'wireless'
    // ethtool prints the `Wake-on` line only when run as root.
    const modes = /^\s*Wake-on: (\w+)$/m.exec(await runProgram('ethtool', name).catch(() => ''))?.[1]
    const isOn = modes?.includes('g') ?? mayWake
    return isOn === undefined ? 'unknown' : isOn ? 'on' : 'off'
  },

  async isAnyoneLoggedIn() {
    const ids = (await runProgram('loginctl', 'list-sessions', '--no-legend')).match(/(?<=^ *)\w+/gm) ?? []
    if (ids.length === 0) return false
    // Count only user sessions. logind also lists login screens (`greeter`), cron (`background`) and per-user service managers (`manager`).
    return /^Class=(user|lock-screen)/m.test(
      await runProgram('loginctl', 'show-session', '--property=Class', ...ids),
    )
  },

  async suspendDeniedTo() {
    const answer = await runProgram('busctl', 'call', ...LOGIND, 'CanSuspend')
    return /"(challenge|no)"/.test(answer) ? userInfo().username : undefined
  },

  async suspend() {
    // Without a terminal, systemctl ignores the sleep locks of the same account unless it is told to check them.
    await runProgram('systemctl', 'suspend', '--no-ask-password', '--check-inhibitors=yes')
  },
}

/** Lists the cards usable for Wake-on-LAN, wired first. Skips VPNs, which carry no broadcasts, and container bridges, which reach no other machine. */
export function listNetworkCards(
  table: ReturnType<typeof networkInterfaces>,
  system?: string,
): readonly LocalNetworkCard[] {
  return Object.entries(table)
    .flatMap(([label, addresses = []]) => {
      // Strip the alias suffix that a secondary address may have, as in `eth0:1`.
      const [name = label] = label.split(':')
      const kind = kindOfInterface(name, system)
      if (kind === 'overlay') return []
      const cards = findPhysicalCards(name, system)
      return addresses.flatMap(({ address, cidr, mac, internal }): readonly LocalNetworkCard[] => {
        if (internal || cidr === null || address.startsWith('169.254.')) return []
        if (cards.length > 0) return cards.map((card) => ({ ...card, cidr }))
        // Keep interfaces without a known physical card, except container bridges: a Mac, or a container bridged into the LAN, can still send.
        return kind !== 'containers' ? [{ name, mac, cidr, isWireless: false, mayWake: undefined }] : []
      })
    })
    .filter(isWakeableCard)
    .sort((one, other) => Number(one.isWireless) - Number(other.isWireless))
}

/** Runs a system tool and returns its stdout. The minimal environment hides the node's secrets and forces English output. */
function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  const { PATH, DBUS_SYSTEM_BUS_ADDRESS } = process.env
  const options = { env: { PATH, DBUS_SYSTEM_BUS_ADDRESS, LC_ALL: 'C' }, timeout: LIMITS.powerProgramMsMax }
  return new Promise((resolve, reject) => {
    execFile(program, args, options, (failure, out, errors) =>
      failure === null
        ? resolve(out)
        : reject(new Error(errors.trim().split('\n').at(-1) || failure.message)),
    )
  })
}
