import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about data on disk. */
export const STORE_ERRORS = {
  'store.in_use': entry(
    'another node is using the data directory {path}',
    503,
    5,
    'stop that node, or choose another folder with --data-dir',
  ),
  'store.corrupt': entry(
    '{path} is damaged: {what}',
    500,
    6,
    'run `populi store check`, then `populi store rejoin`; if the identity is damaged, run `populi up --new-key` and join again with a new invite; do not restore an old copy of a store, because the node would vote a second time',
  ),
  'store.lost_batches': entry(
    'the last {count} acknowledged batches are missing in {path}: the store ends at batch {got}, but batch {acknowledged} was acknowledged',
    500,
    6,
    'run `populi store rejoin`, which fetches the lost data from the other nodes; do not restore an old copy of a store, because the node would vote a second time',
  ),
  'store.sound': entry(
    'the store in {path} is not damaged, so it does not have to be replaced',
    409,
    4,
    'start the node with `populi up`; `populi store rejoin --force` replaces the store anyway, but then the node has no vote until the other nodes take it back',
  ),
  'store.needs_this_vote': entry(
    'without the vote that {path} holds, the other nodes have no majority, so they cannot take this node back',
    409,
    4,
    'found the mesh again: move this folder away, run `populi init` and `populi invite` here, and `populi join INVITE` on the other machines; `populi store rejoin --force` replaces the store anyway, but then the mesh has no leader and grants no lease and no invite',
  ),
  'store.write_failed': entry(
    'cannot write to {path}: {reason}',
    500,
    6,
    'check the free space and the permissions; if the node has stopped, start it again with `populi up`',
  ),
  'store.full': entry(
    'the disk that holds {path} is full',
    507,
    6,
    'free some space on that disk; until then new output of tasks can be lost, and a running node waits if it has to',
  ),
  'store.version': entry(
    '{path} has format {got}, but this version of populi reads formats up to {max}',
    500,
    6,
    'update populi on this machine',
  ),
  'store.absent': entry(
    'there is no node in {path}',
    404,
    3,
    'run `populi up` to found a mesh or to join one; scripts use `populi init` or `populi join INVITE`',
  ),
  'store.exists': entry(
    '{path} already belongs to node {node} of the mesh {scope}',
    409,
    4,
    'start that node with `populi up`, or choose another folder with --data-dir; if this machine is to join another mesh, run `populi up --new-key`, and before it `populi leave` if other machines belong to the present one',
  ),
  'store.not_private': entry(
    'other users can read or write {path} (mode {mode})',
    403,
    6,
    'run `chmod {wanted} {path}`; if another person may have read a key in it, join again with a new invite',
  ),
  'store.wrong_file_system': entry(
    'the file system of {path} has no {feature}, which a node needs; exFAT and most network shares lack them',
    400,
    6,
    'choose a folder on an internal disk with --data-dir; your projects can stay where they are',
  ),
  'store.ignores_modes': entry(
    'the volume of {path} ignores `chmod`, so every account that reaches it can read the keys of the node and control it',
    403,
    6,
    'if only you reach it, as in a rented container, type `export POPULI_TRUST_VOLUME=1`; otherwise choose another disk with --data-dir',
  ),
  'store.unreadable': entry(
    'cannot read {path}: {reason}',
    500,
    6,
    'run populi with the account that owns the folder',
  ),
  'store.other_account': entry(
    '{path} belongs to {owner}, but populi was started by {user}',
    403,
    4,
    'run `{command}`, or choose another folder with --data-dir',
  ),
  'store.no_access': entry(
    '{user} has no permission to use {path}, which belongs to {owner} and has mode {mode}',
    403,
    4,
    'if the folder is yours, run `{command}`; otherwise use the account that owns it',
  ),
  'store.read_only': entry(
    '{path} is on a file system that is mounted read-only',
    500,
    6,
    'mount it writable, or choose another folder with --data-dir; Linux also makes a disk read-only after errors, which `dmesg` shows',
  ),
  'store.wrong_kind': entry(
    '{path} is {found}, but populi keeps a {wanted} there',
    409,
    6,
    'if a disk is not mounted, mount it; otherwise restore the {wanted}, or run `{command}`',
  ),
  'store.no_locks': entry(
    'cannot lock {path}: {reason}',
    500,
    6,
    'keep the data directory on a local disk, because many network file systems have no locks',
  ),
  'store.gone': entry(
    'the data directory {path} was deleted, moved or replaced while the node was running',
    500,
    3,
    'if the folder was moved, start the node with its new path as --data-dir; if it was deleted, join again with a new invite',
  ),
} as const satisfies Record<string, ErrorEntry>
