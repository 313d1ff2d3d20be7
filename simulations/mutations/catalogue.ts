/**
 * All mutations. To add one, write an entry in the file of its module. The test in `test/simulations/mutations` reports
 * mutations that no longer fit the source.
 */

import { BINDING_MUTATIONS } from './binding-mutations.ts'
import { CONSENSUS_MUTATIONS } from './consensus-mutations.ts'
import { EXPULSION_MUTATIONS } from './expulsion-mutations.ts'
import { GPU_MUTATIONS } from './gpu-mutations.ts'
import { HAND_OVER_MUTATIONS } from './hand-over-mutations.ts'
import { LEASE_MUTATIONS } from './lease-mutations.ts'
import { LEGACY_MUTATIONS } from './legacy-mutations.ts'
import { MEMBERSHIP_MUTATIONS } from './membership-mutations.ts'
import type { Mutation } from './mutation.ts'
import { RESTART_MUTATIONS } from './restart-mutations.ts'
import { SCHEDULE_MUTATIONS } from './schedule-mutations.ts'
import { STORAGE_MUTATIONS } from './storage-mutations.ts'
import { TASK_MUTATIONS } from './task-mutations.ts'

export const MUTATIONS: readonly Mutation[] = [
  ...BINDING_MUTATIONS,
  ...CONSENSUS_MUTATIONS,
  ...EXPULSION_MUTATIONS,
  ...HAND_OVER_MUTATIONS,
  ...LEASE_MUTATIONS,
  ...LEGACY_MUTATIONS,
  ...MEMBERSHIP_MUTATIONS,
  ...RESTART_MUTATIONS,
  ...GPU_MUTATIONS,
  ...SCHEDULE_MUTATIONS,
  ...STORAGE_MUTATIONS,
  ...TASK_MUTATIONS,
]
