/** The part of the limits about reaction rules and their notifications. */
export const REACTION_LIMITS = {
  /** Rules in `populi.toml`, and as many channels. A file with more is refused with `reaction.invalid`. */
  rulesMax: 64,
  /** The longest chain of rules that trigger one another. The next rule is skipped. */
  ruleChainMax: 3,
  /** Times that a rule may fire within a minute. One more mutes it, and its channels are told so. */
  ruleFiringsPerMinuteMax: 10,
  /** How long a rule is muted after it has fired too often. */
  ruleFloodMuteMs: 3_600_000,
  /** The longest duration in a rule, and the longest mute. A longer one is refused. */
  ruleSpanMsMax: 366 * 86_400_000,
  /** Cooldowns, lasting faults and handled events that a node remembers, of each kind. Above the limit, the oldest is forgotten. */
  ruleMemoryMax: 2000,
  /** Messages that wait for their channels. Above the limit, the channel with the most loses its oldest one, which is counted. As many texts may wait to be spoken, and as many events for the rules of other machines. */
  noticesWaitingMax: 100,
  /** A message that was not delivered in this time is dropped and counted. */
  noticeAgeMsMax: 86_400_000,
  /** Time for one attempt to deliver or speak a message. Then the request or the command is ended. */
  noticeSendMsMax: 30_000,
  /** The part of a server's explanation that is shown when it refuses a message. The rest is not read. */
  noticeRefusalCharsMax: 200,
  /** How long a node tries to pass an event to a machine with rules. It is enough for a restart, and a laptop that wakes gets no old events. */
  eventRelayMsMax: 600_000,
} as const
