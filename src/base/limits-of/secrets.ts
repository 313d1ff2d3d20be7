/** The part of the limits about secrets. */
export const SECRETS_LIMITS = {} as const
