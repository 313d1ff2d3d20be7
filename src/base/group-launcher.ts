/**
 * The task fields that select a cluster launcher, such as Ray. A launcher starts a cluster on all machines of a group task, and runs the
 * command only on rank 0. Features implement launchers, but the fields are in `base` because requests, records and views contain
 * them.
 */
import { z } from 'zod'

export const CLUSTER_LAUNCHER_FIELDS = { ray: z.boolean().optional() }

/** The environment variable that holds the secret with which the cluster's machines authenticate each other. */
export const LAUNCHER_TOKEN_VARIABLE = 'POPULI_RAY_TOKEN'

export const pickLauncherFields = (
  from: { readonly ray?: boolean | undefined } = {},
): { ray: true } | undefined => (from.ray ? { ray: true } : undefined)
