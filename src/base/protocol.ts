/** Nodes talk to each other only if they have the same number (ADR 0156). Raise it with the first change after a release that its nodes would misread. */
export const PROTOCOL_NUMBER = 2

/** The protocol of the versions whose greeting states none. */
export const FIRST_PROTOCOL_NUMBER = 1
