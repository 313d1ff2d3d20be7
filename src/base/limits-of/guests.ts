/** The part of the limits about guests. */
export const GUESTS_LIMITS = {} as const
