import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about identity, invites and joining. */
export const ENROLMENT_ERRORS = {
  'enrol.invite_malformed': entry(
    'the text is not a valid invite: {reason}',
    400,
    2,
    'copy the whole text that `populi invite` printed',
  ),
  'enrol.no_address': entry(
    'this node has no HTTP address that an invite could name',
    409,
    2,
    'see where it listens with `populi status --wide`, and choose a network with `populi up --on INTERFACE`',
  ),
  'enrol.invite_unknown': entry(
    'this mesh does not know the invite',
    404,
    4,
    'run `populi invite` on a machine of the mesh to get a new one',
  ),
  'enrol.invite_expired': entry(
    'the invite has expired',
    410,
    4,
    'run `populi invite` on a machine of the mesh to get a new one',
  ),
  'enrol.invite_used': entry(
    'the invite was already used',
    410,
    4,
    'run `populi invite` on a machine of the mesh to get a new one',
  ),
  'enrol.expelled': entry(
    'this machine was expelled from the mesh, or has left it, and its key does not count any more',
    403,
    4,
    'run `populi up --new-key` on it, so that it joins with a new key',
  ),
  'enrol.wrong_proof': entry(
    'the secret in the invite is wrong',
    401,
    4,
    'copy the whole text that `populi invite` printed; the invite is still valid',
  ),
  'enrol.wrong_scope': entry(
    'the invite is for the mesh {got}, but this mesh is {scope}',
    403,
    4,
    'run `populi invite` on a machine of the mesh that you want to join',
  ),
  'enrol.wrong_root': entry(
    'the root key of {url} is not the one that the invite names',
    403,
    4,
    'do not join: another mesh answers at this address, or the invite is forged',
  ),
  'enrol.unreachable': entry(
    'no address in the invite answered: {reason}',
    503,
    5,
    'check that the node that made the invite is running and that this machine can reach {urls}',
  ),
  'enrol.certificate': entry(
    '{url} answers, but this machine does not accept its TLS certificate: {reason}',
    502,
    5,
    '{advice}',
  ),
  'enrol.node_id_taken': entry(
    'node id "{node}" belongs to another machine',
    409,
    4,
    'choose another node id with --node-id; if that machine is gone for good, `populi admin retire {node} --yes` frees its node id',
  ),
  'enrol.rate_limited': entry(
    'this address has made too many attempts to join',
    429,
    5,
    'wait a minute, then try again',
  ),
  'enrol.outdated': entry(
    'populi on the joining machine is too old for this mesh, which runs populi {version}',
    409,
    4,
    'install populi {version} on the joining machine, then join again; the invite is still valid',
  ),
  'enrol.mesh_outdated': entry(
    'populi on the machine that made the invite is too old for the joining machine',
    409,
    4,
    'upgrade the machines of the mesh to the version that `populi --version` shows on the joining one, then join again',
  ),
  'enrol.key_not_held': entry(
    'the machine did not prove that it holds the key of {peer}',
    401,
    4,
    'run `populi join INVITE` on the machine that is to join',
  ),
  'enrol.other_node_id': entry(
    'the mesh already knows this machine as "{node}"',
    409,
    4,
    'join again with --node-id {node}',
  ),
  'enrol.answer_invalid': entry(
    'the answer from {url} does not come from the mesh that made the invite: {reason}',
    403,
    4,
    'ask the person who made the invite whether this address is right',
  ),
  'enrol.words_void': entry(
    'the three words are no longer valid: they were used or replaced, 15 minutes have passed, or there were too many wrong guesses',
    410,
    4,
    'run `populi invite` on the other machine, and type the words that it shows',
  ),
  'enrol.words_wrong': entry(
    'the machine that answered does not show these three words',
    401,
    4,
    'compare them with those on the other machine and type them again; if they are right, name that machine with --at ADDRESS',
  ),
  'enrol.words_unanswered': entry(
    'no machine that shows three words answered {where}: {reason}',
    503,
    5,
    'run `populi invite` on the other machine, and name its address here with --at ADDRESS; or paste the long invite',
  ),
  'credential.invalid': entry(
    'the credential of {peer} is not valid: {reason}',
    403,
    4,
    'run `populi invite` on a machine of the mesh, then `populi join INVITE` on the refused machine',
  ),
  'credential.clocks_apart': entry(
    'the clocks of this machine and of the mesh are {difference} apart: this machine shows {here}, the mesh {there}',
    503,
    5,
    'correct the wrong clock, for example with `sudo timedatectl set-ntp true`, and try again; if it was that of the mesh, use a new invite',
  ),
} as const satisfies Record<string, ErrorEntry>
