/** node/roles: which role may send which message, and the check of it. */
export { type Guard, Rights } from './rights.ts'
export { ADMIN, ALL, GIVES, ROLE_TABLE, type Roles, RUNS } from './role-table.ts'
