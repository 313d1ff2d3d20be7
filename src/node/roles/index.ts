/** node/roles: defines and enforces which role may send which message. */
export { type Guard, Rights } from './rights.ts'
export { ADMIN, ALL, GIVES, ROLE_TABLE, type Roles, RUNS } from './role-table.ts'
