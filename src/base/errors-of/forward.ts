import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about forwarded ports. */
export const PORT_FORWARD_ERRORS = {
  'forward.port_taken': entry(
    'port {port} of this machine is used by {holder}',
    503,
    5,
    'use another port: `populi forward {to} {other}:{remote}`',
  ),
  'forward.not_lent': entry(
    '{node} does not let other machines use its ports',
    403,
    4,
    'run `populi lend on` on {node}',
  ),
  'forward.no_task': entry(
    '{user} has the role submitter and may use the ports of {node} only while a task of it runs there',
    403,
    4,
    'start the program on {node} with `populi run --on {node}` or `populi submit --on {node}`, and then forward its port',
  ),
  'forward.off_here': entry(
    'this machine may not use other machines',
    403,
    4,
    '`populi lend` on this machine shows which setting forbids it',
  ),
  'forward.barred': entry(
    '{node} is {how}, so no ports are forwarded to it or from it',
    403,
    4,
    '`populi admin orders` shows who ordered that and why',
  ),
  'forward.node_port': entry(
    'port {port} of {node} belongs to populi itself',
    403,
    4,
    'name the port of another program',
  ),
  'forward.runs_here': entry(
    'port {port} belongs to this machine, so it needs no forward',
    409,
    4,
    'use localhost:{port}',
  ),
} as const satisfies Record<string, ErrorEntry>
