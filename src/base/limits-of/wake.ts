/** The part of the limits about waking a machine. */
export const WAKE_LIMITS = {
  /** Network cards that a machine names in its record. Wired ones come first, and the others are left out. */
  wakeCardsMax: 4,
  /** Time that a machine has to answer after the first magic packet, which allows for a boot. After it, the attempt has failed. */
  wakeWaitMsMax: 180_000,
  /** Time after a failed attempt before waiting work starts another one. `populi wake` starts one at once. */
  wakeRetryMsMin: 30 * 60_000,
  /** Nodes that are asked, one after the other, to send a magic packet. Those with an address in the network of the machine come first. */
  wakeSendersMax: 16,
  /** Time between two magic packets of one node for one machine. Requests within it share the earlier packet. */
  wakePacketGapMsMin: 2000,
  /** Time after startup in which a node wakes no machine for work, because it does not know yet which machines are awake. */
  wakeAfterStartMsMin: 5000,
  /** The shortest idle time before a suspend. It is longer than `sleepLockLingerMsMax`, so that the node's own lock is gone. */
  idleSleepMsMin: 60_000,
  /** Time between two checks of whether a woken machine is in use. */
  idlePollMsMax: 10_000,
  /** Time that `loginctl`, `systemctl`, `busctl` or `ethtool` has to answer. After it, the program is ended and counts as failed. */
  powerProgramMsMax: 10_000,
} as const
