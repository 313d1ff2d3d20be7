/** membership: measures the failure detector in a light-weight world of its own (docs/internals/simulations.md). */
export { CASES } from './cases.ts'
export { type MembershipPlan, PROFILE, runMembership } from './run-membership.ts'
