/** Metrics about the rules of this node and their channels. */

import type { MetricFamily, MetricSample } from '../../../node/index.ts'
import { samplesByOutcome } from '../../../node/index.ts'
import type { ReactionsView } from '../spec.ts'

type RuleStats = Pick<ReactionsView, 'rules' | 'channels' | 'mutedUntilUnixMs'>

const outcomes = (label: string, counted: RuleStats['rules' | 'channels']): readonly MetricSample[] =>
  samplesByOutcome(label, new Map(counted.map(({ name, counts }) => [name, counts])))

export const buildRuleMetrics = ({
  rules,
  channels,
  mutedUntilUnixMs,
}: RuleStats): readonly MetricFamily[] => [
  {
    name: 'populi_reactions_total',
    type: 'counter',
    help: 'Events that matched a rule of this machine. `outcome` is `fired`, or tells why the rule did not act.',
    samples: outcomes('rule', rules),
  },
  {
    name: 'populi_reactions_muted',
    type: 'gauge',
    help: '1 while the rules of this machine are muted.',
    samples: rules.length === 0 ? [] : [{ value: Number(mutedUntilUnixMs !== undefined) }],
  },
  {
    name: 'populi_notifications_total',
    type: 'counter',
    help: 'Messages of rules that were `sent`, sent `elsewhere` or `dropped`, and attempts that `failed`.',
    samples: outcomes('channel', channels),
  },
  {
    name: 'populi_notifications_waiting',
    type: 'gauge',
    help: 'Messages that wait for their channel.',
    samples: channels.map(({ name: channel, waiting: value }) => ({ labels: { channel }, value })),
  },
]
