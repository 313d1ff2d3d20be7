/** node/roles: defines and enforces which role may send which message. */
export { RoleChecker, type RoleGuard } from './role-checker.ts'
export { ADMIN, ALL, EXECUTING_ROLES, ROLE_TABLE, type Roles, SUBMITTING_ROLES } from './role-table.ts'
