import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `populi admin freeze`, `populi depends` and `populi absence`. */
export const FLEET_ERRORS = {
  'fleet.no_machine': entry(
    '{node} has joined over HTTP and fetches its own work, so it cannot be frozen',
    400,
    2,
    '`populi admin maintenance NODE` keeps all new work from it',
  ),
  'absence.needed': entry(
    '{node} is still needed: {need}',
    409,
    4,
    '`populi depends {node}` lists everything, and `--anyway` begins the absence all the same',
  ),
  'absence.under_way': entry(
    'the absence of {node} has no verdict yet',
    409,
    4,
    '`populi absence {node} --wait` waits for it',
  ),
  'absence.unreachable': entry(
    '{node} cannot be reached, so it cannot be told to leave',
    503,
    5,
    'start it first; you may switch it off when the absence has begun',
  ),
  'absence.no_observer': entry(
    'no other admin can watch the mesh while {node} is away',
    409,
    4,
    '`populi nodes` must show one that is alive, up to date, and neither in maintenance nor in quarantine',
  ),
  'absence.unknown': entry(
    'no admin that is on knows of an absence of {node}',
    404,
    3,
    'start its observer, or begin one with `populi absence {node} --for 1h`',
  ),
  'absence.elsewhere': entry(
    'only {node} can end its absence, because no other node can reach it',
    409,
    4,
    'use `populi absence {node} --end` there, for example over SSH',
  ),
  'absence.away': entry(
    'this machine stays away from the mesh until {until}',
    503,
    5,
    '`populi absence {node} --end` brings it back now',
  ),
} as const satisfies Record<string, ErrorEntry>
