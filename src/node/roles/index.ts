/** node/roles: which role may send which message, and the check of it. */
export { ADMIN, ALL, GIVES, RUNS } from './role-table.ts'
