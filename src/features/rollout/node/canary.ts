/** Decides which tasks belong to a stage of a rollout, and which stage comes next. */
import { createHash } from 'node:crypto'
import { CodedError, checkLimit, invalidInput, LIMITS } from '../../../base/index.ts'
import type { TaskRecord } from '../../../task/index.ts'
import { type CanaryOptions, type CanarySelection, TASK_CHANNELS } from '../spec.ts'

const ALL = 100
const USUAL_SHARES = [10, 50, ALL]

/** The smallest canary percentage that includes the session. It is the same on every machine, and raising the percentage never drops a session. */
export const minCanaryShareOf = (session: string): number =>
  (createHash('sha256').update(`remote/${session}`).digest().readUInt32BE() % ALL) + 1

export const canaryIncludesSession = ({ sessions, share }: CanarySelection, session: string): boolean =>
  sessions.includes(session) || share >= minCanaryShareOf(session)

export const canaryIncludesTask = (
  canary: CanarySelection,
  { demand, channel = 'cli' }: Pick<TaskRecord, 'demand' | 'channel'>,
): boolean => canary.channels.includes(channel) && canaryIncludesSession(canary, demand.session ?? '')

const isEmpty = ({ sessions, share, channels }: CanaryOptions): boolean =>
  sessions.length + channels.length === 0 && share === undefined

/** If only channels are given, the stage includes all their sessions. @throws CodedError `rollout.no_canary` */
export function buildFirstCanaryStage(wish: CanaryOptions): CanarySelection {
  if (isEmpty(wish)) throw new CodedError('rollout.no_canary')
  const channels = wish.channels.length === 0 ? TASK_CHANNELS : []
  return widened({ sessions: [], share: wish.sessions.length === 0 ? ALL : 0, channels }, wish)
}

/** @returns `undefined` if the current stage already includes all tasks. @throws CodedError `input.invalid` */
export function buildNextCanaryStage(
  canary: CanarySelection,
  wish: CanaryOptions,
): CanarySelection | undefined {
  if (wish.share !== undefined && wish.share < canary.share) {
    const accepts = `at least the present ${canary.share}; \`populi rollout start\` begins again with less`
    throw invalidInput('--share', wish.share, accepts)
  }
  if (!isEmpty(wish)) return widened(canary, wish)
  const share = USUAL_SHARES.find((usual) => usual > canary.share)
  if (share !== undefined) return { ...canary, share }
  return canary.channels.length < TASK_CHANNELS.length ? { ...canary, channels: TASK_CHANNELS } : undefined
}

function widened(canary: CanarySelection, wish: CanaryOptions): CanarySelection {
  const sessions = [...new Set([...canary.sessions, ...wish.sessions])]
  checkLimit('the number of named sessions', sessions.length, LIMITS.canarySessionsMax)
  return {
    sessions,
    share: wish.share ?? canary.share,
    channels: [...new Set([...canary.channels, ...wish.channels])],
  }
}
