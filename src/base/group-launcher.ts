/**
 * A group with a launcher starts a cluster on all its machines, and runs the command only on rank 0. A feature provides the
 * launcher. The launcher's field and variable are declared in `base`, because they are part of released requests, records and views.
 */
import { z } from 'zod'

export const LAUNCHER_FIELDS = { ray: z.boolean().optional() }

/** The secret with which the machines of the cluster authenticate each other. */
export const LAUNCHER_TOKEN = 'POPULI_RAY_TOKEN'

export const pickLauncher = (from: { readonly ray?: boolean | undefined } = {}): { ray: true } | undefined =>
  from.ray ? { ray: true } : undefined
