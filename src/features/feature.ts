/** A feature is one folder that adds calls, settings, hooks and commands to the core (docs/ARCHITECTURE.md). */

import type { Settings } from '../base/values/index.ts'
import type { CliFeature } from '../cli/index.ts'
import type { Calls } from '../node/control/index.ts'
import type { NodeFeature } from '../node/index.ts'

export type Feature = NodeFeature & CliFeature

/** Checks that `create` returns a handler for each call, and keeps the types of calls, settings and service. */
export const defineFeature = <Of extends Calls, Service, Table extends Settings = Record<never, never>>(
  feature: Omit<NodeFeature<Of, Service> & CliFeature, 'settings'> & { readonly settings?: Table },
): typeof feature => feature
