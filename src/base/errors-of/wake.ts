import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about waking a machine. */
export const WAKE_ERRORS = {
  'wake.not_allowed': entry(
    '{node} does not answer, and has waking switched off as far as this machine knows',
    409,
    4,
    'switch {node} on, and run `populi wakeable on` there while this machine is running',
  ),
  'wake.asleep': entry('{node} is asleep, so it cannot be examined', 503, 1, '`populi wake {node}` wakes it'),
  'wake.no_sender': entry(
    'no machine that is awake in the network of {node} ({networks}) can send it the magic packet',
    503,
    5,
    'start a node in that network, and run `populi wake {node}`; a VPN does not carry the packet',
  ),
  'wake.no_answer': entry(
    '{node} has not answered within {wait} after {senders} sent it the magic packet',
    504,
    5,
    '`populi wake {node}` tries again; if that fails, switch {node} on and run `populi doctor` there',
  ),
  'wake.barred': entry(
    '{node} is {how}, so it may not wake other machines',
    403,
    4,
    '`populi admin orders` shows who ordered that and why',
  ),
  'wake.no_card': entry(
    '{node} may be woken, but has no network card with an IPv4 address that a magic packet could reach',
    503,
    1,
    'connect {node} to the local network with a cable, or run `populi wakeable off` there',
  ),
  'wake.card_off': entry(
    'wake-on-LAN is switched off on {card} of {node}, so a magic packet does not wake it',
    503,
    1,
    'on {node}, run `sudo ethtool -s {card} wol g`; many machines reset that at each boot, which `WakeOnLan=magic` in a `.link` file of systemd or `802-3-ethernet.wake-on-lan magic` in NetworkManager prevents',
  ),
  'wake.suspend_denied': entry(
    'polkit does not let the account {user} suspend {node}, so the machine stays awake when it is idle',
    503,
    1,
    'on {node}, run {command}, or `populi sleep-when-idle off`',
  ),
} as const satisfies Record<string, ErrorEntry>
