/**
 * Which entries of the log only some versions of populi can read (ADR 0034).
 *
 * Every replica has to apply every entry, so a command that version 0.1 does not know may be in the log only when all machines know
 * it. The entry `feature.enable` marks that point: a feature is never used before it, and always allowed after it.
 */

import { CodedError, PROTOCOL_FEATURES } from '../base/index.ts'
import { decodeProposal } from './command-codec.ts'
import type { AuthorityCommand } from './commands.ts'
import { isScheduleCommand } from './schedule-rows.ts'

/** The features that one version of the program knows. Tests pass their own to simulate other versions. */
export interface LogFeatures {
  readonly known: ReadonlySet<string>
  /** The feature that a replica must know to apply `command`; `undefined` if even version 0.1 applies it correctly. */
  readonly neededBy: (command: AuthorityCommand) => string | undefined
}

export const LOG_FEATURES: LogFeatures = {
  known: new Set(Object.keys(PROTOCOL_FEATURES)),
  neededBy: (command) => {
    switch (command.type) {
      case 'feature.enable':
        return command.feature
      case 'invite.create':
        return command.admits === undefined ? undefined : 'own_keys'
      case 'schedule.put':
        if (command.needs !== undefined) return command.needs
        return (command.keepsDue ?? command.missed) === undefined ? 'schedules' : 'own_schedules'
      case 'schedule.anchor':
      case 'schedule.report':
        return 'own_schedules'
      case 'schedule.rewind':
        return 'schedule_rewinds'
      // Add a case for each new kind of command, and for an existing command with field values that version 0.1 rejects.
      default:
        return isScheduleCommand(command) ? 'schedules' : undefined
    }
  },
}

/** Finds a feature that the saved state uses but this version does not support. If there is one, other records may be unreadable too. */
export function findUnknownFeature(
  records: ReadonlyMap<string, Uint8Array>,
  { known }: LogFeatures,
): string | undefined {
  for (const key of records.keys()) {
    const [, feature] = /^feature\/(.+)$/.exec(key) ?? []
    if (feature !== undefined && !known.has(feature)) return feature
  }
  return undefined
}

/** The feature that a replica must know to apply an entry. For a command that this version does not know, returns its kind. */
export function featureNeededByEntry(data: Uint8Array, { neededBy }: LogFeatures): string | undefined {
  try {
    return neededBy(decodeProposal(data).command)
  } catch (thrown) {
    // A malformed entry requires no feature, because every version skips it.
    if (thrown instanceof CodedError) return readUnknownTypeName(thrown)
    throw thrown
  }
}

/** The unknown feature or command kind named in a `wire.unknown_type` error; `undefined` for other errors. */
export const readUnknownTypeName = ({ code, details }: CodedError): string | undefined =>
  code === 'wire.unknown_type' ? String(details['got']) : undefined
