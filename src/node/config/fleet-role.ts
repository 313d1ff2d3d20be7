/** What a machine is for (docs/operating/fleet.md). It has nothing to do with the role in its credential, which says what it may do. */
import { choiceKind, setting } from '../../base/values/index.ts'

/** The defaults that each fleet role gives to other settings. */
export const FLEET_DEFAULTS = {
  production: { voterPolicy: 'always', lending: 'first' },
  workstation: { voterPolicy: 'never', lending: 'last' },
  legacy: { voterPolicy: 'auto', lending: 'last' },
} as const

export type FleetRole = keyof typeof FLEET_DEFAULTS

export const FLEET_ROLE = setting<FleetRole | undefined>({
  key: 'node.role',
  env: ['POPULI_NODE_ROLE'],
  flag: 'fleet-role',
  kind: choiceKind(Object.keys(FLEET_DEFAULTS) as FleetRole[]),
  default: undefined,
  defaultText: 'none',
  doc: 'The [fleet role](../operating/fleet.md#fleet-roles), which says what this machine is for. It changes the defaults of `authority.voter` and `remote.lending`, and which schedules run here. It gives no rights: those come from the role in the invite (admin, worker or submitter).',
})
