import type { RouteAccessLevel } from '../contract/index.ts'

/** The caller of a request: the routes that it may use, and its node id if it signed the request. */
export interface Caller {
  readonly groups: ReadonlySet<RouteAccessLevel>
  readonly signedAs?: string
}

const caller = (...groups: readonly RouteAccessLevel[]): Caller => ({
  groups: new Set<RouteAccessLevel>(['open', ...groups]),
})

export const CALLERS_BY_ROLE = {
  nobody: caller(),
  mesh: caller('worker', 'deliver', 'admin'),
  admin: caller('worker', 'deliver', 'admin'),
  worker: caller('worker'),
  submitter: caller('deliver'),
} as const

export type Role = Exclude<keyof typeof CALLERS_BY_ROLE, 'nobody'>
