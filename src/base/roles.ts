/** A role determines a machine's permissions in the mesh (ADR 0049). Each machine has one role, named in its credential. */
export const ROLES = ['admin', 'worker', 'submitter'] as const
export type Role = (typeof ROLES)[number]
